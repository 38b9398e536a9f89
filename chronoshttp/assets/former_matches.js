// The rows that have left the result of a search while the user looked at it. A repair takes away the stage and the
// error by which its execution was found, and the user still wants to see how it ends.

import { h } from './dom.js';
import { query } from './api.js';
import { ledger } from './ledger.js';
import { listAmong } from './payload_matches.js';

const atMost = 50;

// formerMatches returns a function that notes the list of a filter, and reads what has left it.
export function formerMatches() {
  let key; let seen = new Map();
  return async (filter, list, signal) => {
    if (key !== query(filter)) seen = new Map();
    key = query(filter);
    if (!filter.payload && !filter.text) return [];
    const listed = new Map(list.items.map((x) => [x.id, x]));
    const isPushedOut = (x) => list.more && Date.parse(x.due) <= Date.parse(list.items.at(-1).due);
    const gone = [...seen.values()].filter((x) => !listed.has(x.id) && !isPushedOut(x)).slice(0, atMost);
    seen = new Map([...listed, ...gone.map((x) => [x.id, x])]);
    if (!gone.length) return [];
    const { items } = await listAmong(gone, {}, atMost, signal);
    return items.map((x) => ({ payload_preview: seen.get(x.id)?.payload_preview, ...x }));
  };
}

export const formerList = (xs, job, after) => xs.length > 0 && h('div', { id: 'former' }, h('h3', null, 'Found earlier, and changed since'), ledger('Executions that were found earlier', xs, { job, ends: true, after }));
