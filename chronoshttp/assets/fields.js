// The fields of forms: a label, a control, a hint, and the place for an error.

import { clock, day, h, setText } from './dom.js';
import { problemText } from './toast.js';

export const noteField = { name: 'note', label: 'Reason (optional, kept in the history)' };

let count = 0;

// field makes one. Its value is always a text; a checkbox has 'on' or ''. name is what the
// API calls the field in its errors.
export function field({ name, label, hint, type, options, lines, mono, wide, ...props }) {
  const id = `field-${++count}`;
  const box = type === 'checkbox';
  const common = { id, name, 'aria-describedby': `${id}-error ${id}-hint`, class: mono && 'mono', autocomplete: 'off', ...props };
  const typed = { spellcheck: 'false', autocapitalize: 'off', ...common };
  const input = options ? h('select', common, options.map(([value, text]) => h('option', { value }, text)))
    : lines ? h('textarea', { rows: lines, ...typed }) : h('input', { type: type || 'text', ...typed });
  const error = h('p', { class: 'complaint', id: `${id}-error` });
  const remark = h('p', { class: 'remark' });
  const caption = h('label', { for: id }, label);
  const self = {
    name, label, input,
    node: h('div', { class: `field${wide ? ' wide' : ''}${box ? ' box' : ''}` }, box ? [input, caption] : [caption, input], error, h('div', { id: `${id}-hint` }, remark, hint && h('p', { class: 'hint' }, hint))),
    get value() { return box ? (input.checked ? 'on' : '') : input.value; },
    set value(text) { if (box) input.checked = Boolean(text); else input.value = text; },
    complain(text) {
      setText(error, text);
      if (text) input.setAttribute('aria-invalid', 'true'); else input.removeAttribute('aria-invalid');
    },
    // remark says something about the value that does not keep it from being sent.
    remark(text) { setText(remark, text || ''); },
  };
  input.addEventListener('input', () => self.complain(''));
  return self;
}

// Mistake is what a form finds wrong by itself, in the shape of the API's problems.
export class Mistake extends Error {
  constructor(errors) {
    super(errors.map((e) => e.detail).join('; '));
    this.errors = errors;
  }
}

// placeErrors shows the errors of a problem at their fields, and returns the first of these.
// If it returns nothing, the problem is about something else.
export function placeErrors(problem, fields) {
  let first;
  for (const e of problem.errors || []) {
    const about = fields.find((f) => !f.node.closest('[hidden]') && (e.field === f.name || [' ', '[', '.'].some((mark) => e.field.startsWith(f.name + mark))));
    about?.complain(e.field === about.name ? e.detail : `${e.field.slice(about.name.length).trim()} ${e.detail}`);
    first ||= about;
  }
  return first;
}

// showProblem shows why a form was refused: at a field, which gets the focus, or else in place.
export function showProblem(problem, fields, place) {
  const first = placeErrors(problem, fields);
  if (!first) {
    setText(place, problemText(problem));
    return;
  }
  first.node.closest('details')?.setAttribute('open', '');
  first.input.focus({ preventScroll: true });
  first.node.scrollIntoView({ block: 'center' });
}

// latest returns a function that calls read once the typing has stopped, and passes on only the
// newest answer or error.
export function latest(read, show, fail) {
  let timer; let turn = 0;
  return () => {
    const mine = ++turn;
    clearTimeout(timer);
    timer = setTimeout(() => read().then((v) => mine === turn && show(v), (e) => mine === turn && fail(e)), 200);
  };
}

export const zone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;

// localText is a time as a field of the type datetime-local has it.
export const localText = (t) => `${day(t)}T${clock(t, false)}`;

// timeOf returns the time in such a field, for the API.
export function timeOf(f) {
  const t = new Date(f.value);
  if (Number.isNaN(t.getTime())) throw new Mistake([{ field: f.name, detail: 'needs a date and a time' }]);
  return t.toISOString();
}

// fullTime shows a time with its day of the week, in the zone of the browser.
export function fullTime(text) {
  const t = new Date(text);
  return h('time', { class: 'num', datetime: text, title: t.toISOString() }, h('span', { class: 'weekday' }, t.toLocaleDateString('en', { weekday: 'short' })), ` ${day(t)} ${clock(t)}`);
}

// shortcuts are buttons that fill a field. Each choice is a name and a function that returns the value.
export function shortcuts(f, choices) {
  const fill = (value) => () => {
    f.value = value();
    f.input.dispatchEvent(new Event('input', { bubbles: true }));
    f.input.focus();
  };
  return h('div', { class: 'shortcuts' }, choices.map(([name, value]) => h('button', { type: 'button', class: 'small', on: { click: fill(value) } }, name)));
}
