// Questions before something is done.

import { h, setText } from './dom.js';
import { mayOpen, openModal } from './modal.js';
import { problemText } from './toast.js';

// ask shows a question and answers with the result of `act`, or null; openModal describes `check` and `act`, which get what
// was entered. Each of the choices has a label, a text for the button, and a value, which `act` gets as `choice`. `confirm`
// may be a function of what is entered. It then returns the button's text, and whether that button has nothing to do.
export async function ask({ title, text, confirm, danger, fields = [], choices = [], dismiss = 'Cancel', check, act }) {
  if (!mayOpen()) return null;
  const dialog = document.getElementById('dialog');
  const inputs = {}; let [chosen] = choices; let isBusy = false;
  const yes = h('button', { type: 'submit', class: danger ? 'danger' : 'primary', id: 'dialog-confirm' });
  const values = () => ({ ...Object.fromEntries(Object.entries(inputs).map(([name, el]) => [name, el.type === 'checkbox' ? el.checked : el.value])), choice: chosen?.value });
  function markButton() {
    const { label, idle = false } = typeof confirm === 'function' ? confirm(values()) : { label: chosen?.confirm ?? confirm };
    if (yes.textContent !== label) setText(yes, label); // a field changes while the button is pressed, and a new text would lose that click
    yes.disabled = isBusy || idle;
  }
  const body = [
    [text].flat().map((t) => (t.localName === 'ul' ? t : h('p', null, t))),
    choices.map((c) => h('label', { class: 'choice' }, h('input', { type: 'radio', name: 'choice', checked: c === chosen, on: { change: () => { chosen = c; } } }), c.label)),
    fields.map((f) => {
      const id = `dialog-${f.name}`;
      inputs[f.name] = f.lines
        ? h('textarea', { id, rows: f.lines, spellcheck: 'false', placeholder: f.placeholder })
        : h('input', { id, type: f.type || 'text', placeholder: f.placeholder, value: f.value, min: f.min, checked: f.checked, autocomplete: 'off' });
      if (f.type === 'checkbox') return h('label', { for: id, class: 'choice' }, inputs[f.name], f.label);
      return h('label', { for: id }, f.label, inputs[f.name]);
    }),
  ];
  markButton();
  const { done, no, form } = openModal({
    dialog, title, titleID: 'dialog-title', body, yes, dismiss, values, check, act,
    showError(problem, place) {
      setText(place, problemText(problem));
      problem.pointAt?.(inputs);
    },
    onBusy(busy) { isBusy = busy; markButton(); },
    onClose: () => dialog.replaceChildren(),
  });
  form.addEventListener('change', markButton);
  const all = Object.values(inputs);
  (all.find((el) => el.type !== 'checkbox') || all[0] || no).focus();
  dialog.scrollTop = 0; // the focus may be at the end of a long question
  return done;
}
