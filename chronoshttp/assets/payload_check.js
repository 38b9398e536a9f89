// The check of a payload that a person has typed. It only objects, because a newer release may know a newer payload.

import { path } from './dom.js';
import { compute } from './api.js';
import { Objection } from './modal.js';

const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const lineOf = (m) => `${m.line ? `Line ${m.line}, column ${m.column}: ${m.detail}` : sentence(m.detail)}.`;

// select marks the word at the place of a mistake, and gives its field the focus.
function select(input, { line, column }) {
  input.focus();
  if (!line) return;
  const lines = input.value.split('\n');
  const start = [...lines.slice(0, line - 1), [...lines[line - 1] ?? ''].slice(0, column - 1).join('')].join('\n').length;
  input.setSelectionRange(start, start + input.value.slice(start).match(/^("(?:[^"\\]|\\.)*"|[\w.+-]+|.?)/u)[0].length);
}

// checkPayload throws an Objection if the handler of a job would not understand a payload. Its pointAt takes the inputs
// of the form. handler is that of a definition which is not stored yet, and anyway labels the button.
export async function checkPayload(job, payload, { handler, anyway }) {
  if (!payload) return;
  const { items } = await compute(`/jobs/${path(job)}:check-payload`, { payload, handler }).catch((problem) => {
    throw new Objection(`The payload could not be checked, and nothing was sent. ${problem.title}: ${problem.message}`, anyway);
  });
  if (!items.length) return;
  const objection = new Objection(['Nothing was sent. Check the payload:', ...items.map(lineOf)].join('\n'), anyway);
  throw Object.assign(objection, { pointAt: (inputs) => select(inputs.payload, items[0]) });
}
