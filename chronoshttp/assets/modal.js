// The life of a dialog: it belongs to one page, sends once at a time, and reports its result even after it is closed.

import { h, setText } from './dom.js';
import { noteFocus } from './focus.js';
import { reportLate, toast } from './toast.js';

// An Objection is a reason to think again. anyway labels the button that sends in spite of it.
export class Objection extends Error {
  constructor(text, anyway) {
    super(text);
    this.anyway = anyway;
  }
}

const closers = new Set(); // of the open dialogs

// Some actions read before they ask, and the user may go to another page meanwhile.
let hasLeft = false;
addEventListener('click', (e) => { if (e.target.closest?.('button')) hasLeft = false; }, true);
addEventListener('hashchange', () => {
  hasLeft = true;
  for (const close of [...closers].reverse()) close();
});

// mayOpen reports whether a question still has its page, and would take the place of no other. above allows the latter.
export const mayOpen = (above) => !hasLeft && (above || !closers.size);

// anywayButton overrules the Objection that it was offered last. It is hidden without one.
export function anywayButton(send) {
  const node = h('button', { type: 'button', class: 'risky anyway', hidden: true, on: { click: send } });
  return { node, offer(problem) { node.hidden = !problem?.anyway; setText(node, problem?.anyway ?? ''); } };
}

// openModal shows a form in a dialog. The form calls check, which changes nothing, and then act. Both get the result of
// values, and may throw an Objection. Overruling that skips check, and tells act. An error goes to showError, and the dialog
// stays open. done has the result of act, or null.
//
// Closing during check sends nothing. Closing during act cannot take the request back, so done waits for it.
export function openModal({ dialog, title, titleID, body, yes, dismiss, novalidate, values, check, act, showError, onBusy, onClose }) {
  const back = document.activeElement; const main = document.getElementById('main');
  const refocus = noteFocus(main) ?? (() => (back?.isConnected ? back : main).focus({ preventScroll: true }));
  const { promise: done, resolve } = Promise.withResolvers();
  const wrong = h('p', { class: 'wrong', role: 'alert' });
  const state = h('p', { class: 'faint sending', role: 'status' });
  const no = h('button', { type: 'button', on: { click: () => close() } }, dismiss);
  const anyway = anywayButton(() => submit(true));
  let phase = 'idle'; let isClosed = false; let interim;

  function enter(next) {
    phase = next;
    setText(no, phase === 'acting' ? 'Close' : dismiss);
    setText(state, { checking: 'Checking…', acting: 'Waiting for the server. Closing does not take this back.' }[phase] ?? '');
    onBusy(phase !== 'idle');
  }

  async function submit(overruled) {
    if (phase !== 'idle' || isClosed) return;
    const entered = values?.(); const focused = document.activeElement;
    setText(wrong, '');
    anyway.offer(null);
    try {
      if (check && !overruled) {
        enter('checking');
        await check(entered);
        if (isClosed) return;
      }
      enter('acting');
      const result = await act(entered, { overruled, isClosed: () => isClosed }) ?? true;
      phase = 'done';
      resolve(result);
      close();
    } catch (problem) {
      fail(problem, focused);
    }
    interim?.remove();
  }

  function fail(problem, focused) {
    if (isClosed) {
      if (phase === 'acting') reportLate(title, problem);
      resolve(null);
      return;
    }
    enter('idle');
    (focused.hidden ? yes : focused).focus(); // a disabled button has lost it
    anyway.offer(problem);
    showError(problem, wrong);
    if (wrong.firstChild) wrong.scrollIntoView({ block: 'nearest' });
  }

  // close does its work at once, because the event comes later, when the element may have the next question.
  function close() {
    if (isClosed) return;
    isClosed = true;
    closers.delete(close);
    dialog.removeEventListener('close', closedByBrowser);
    dialog.close();
    onClose();
    refocus();
    if (phase === 'acting') interim = toast('The request is already on its way. Its result follows here.', 'warn'); else resolve(null);
  }
  function closedByBrowser() { if (!dialog.open) close(); }

  const form = h('form', { novalidate, on: { submit: (e) => { e.preventDefault(); submit(false); }, input: () => anyway.offer(null) } },
    h('h2', { id: titleID }, title), body, wrong, state, h('div', { class: 'buttons' }, no, anyway.node, yes));
  closers.add(close);
  dialog.addEventListener('close', closedByBrowser);
  dialog.replaceChildren(form);
  dialog.showModal();
  return { done, no, form };
}
