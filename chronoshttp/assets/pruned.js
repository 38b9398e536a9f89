// How far back a list of executions reaches.

import { at, h } from './dom.js';

// prunedNote says how far back a list from most() is complete. It returns nothing if retention has removed nothing from the list.
export function prunedNote({ first, items }) {
  const note = (...text) => h('p', { class: items.length ? 'more faint note' : 'notice warn', id: 'pruned' }, text);
  if (first.pruned_unknown) return !items.length && note('Retention may have removed older executions.');
  return first.pruned_up_to && note('This history is complete back to ', at(first.pruned_up_to), '. Retention may have removed executions that ended by then.');
}
