// A dialog with fields of its own.

import { h } from './dom.js';
import { showProblem } from './fields.js';
import { mayOpen, openModal } from './modal.js';

// formDialog opens one, with `above` even over another. done is what act has returned, or null; openModal describes check
// and act. An error is shown at its field.
export function formDialog({ name, title, body, fields = [], confirm, dismiss = 'Cancel', danger, above, check, act }) {
  const yes = h('button', { type: 'submit', class: danger ? 'danger' : 'primary' }, confirm);
  if (!mayOpen(above)) return { done: Promise.resolve(null), yes };
  const titleID = `${name}-title`;
  const dialog = document.body.appendChild(h('dialog', { id: name, class: 'form', 'aria-labelledby': titleID }));
  const { done, no } = openModal({
    dialog, title, titleID, body, yes, dismiss, novalidate: true, check, act,
    showError: (problem, place) => showProblem(problem, fields, place),
    onBusy: (busy) => yes.setAttribute('aria-disabled', busy),
    onClose: () => dialog.remove(),
  });
  (danger || !fields.length ? no : fields[0].input).focus();
  return { done, yes };
}
