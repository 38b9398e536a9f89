// Where a list of executions gets its rows and numbers. A search in payloads reads each payload, and a success loses its
// own. So the search runs once, and the list then follows its matches by their IDs.

import { now } from './dom.js';
import { most, query } from './api.js';
import { withPayloads } from './item.js';

const followedAtMost = 500; // matches that are counted at each refresh
const listedAtMost = 1000;
const idsAtOnce = 100; const queryBytes = 4000; // a proxy may refuse a longer address
const nobody = 'none:none'; // a request without IDs would select everything

// wholeHistory is the source of a list without such a search. A source counts with a function of parameters and a signal.
export const wholeHistory = (signal) => ({
  count: (counter, params) => counter(params, signal),
  list: (params, rows) => most('/executions', withPayloads(params), rows, signal),
});

// requestsFor turns parameters into those of some requests that select among matches, in their order.
function requestsFor(matches, params) {
  const parts = [[]]; let bytes = 0;
  for (const { id } of matches) {
    const size = query({ among: id }).length;
    if (parts.at(-1).length === idsAtOnce || bytes + size > queryBytes) { parts.push([]); bytes = 0; }
    parts.at(-1).push(id);
    bytes += size;
  }
  return parts.map((ids) => ({ ...params, payload: undefined, awaited_by: undefined, among: ids.length ? ids : nobody }));
}

// added sums the numbers of two answers.
function added(a, b) {
  if (typeof a === 'number') return a + (b ?? 0);
  if (!a || typeof a !== 'object') return a || b;
  return Object.fromEntries(Object.keys({ ...a, ...b }).map((name) => [name, added(a[name], b?.[name])]));
}

// listAmong reads the executions of some matches that meet further parameters.
export async function listAmong(matches, params, rows, signal) {
  const list = { items: [], more: false };
  for (const request of requestsFor(matches, withPayloads(params))) {
    const part = await most('/executions', request, rows + 1 - list.items.length, signal);
    list.first ??= part.first;
    list.items.push(...part.items);
    if (list.items.length > rows) return { ...list, items: list.items.slice(0, rows), more: true };
  }
  return list;
}

// last outlives the page, so that a user who repairs a match on its own page finds it again after Back.
let last = { key: '', matches: [], previews: new Map() };

// withKnownPreviews keeps the rows of successes recognizable.
function withKnownPreviews(list) {
  for (const x of list.items) {
    x.payload_preview ??= last.previews.get(x.id);
    last.previews.set(x.id, x.payload_preview);
  }
  return list;
}

// findMatches searches in all stages, and keeps the earlier matches that have succeeded since.
async function findMatches(key, params, signal) {
  if (last.key !== key) last = { key, matches: [], previews: new Map() };
  const [found, earlier] = await Promise.all([most('/executions', params, followedAtMost, signal),
    last.matches.length > 0 && listAmong(last.matches, { stage: 'succeeded' }, followedAtMost, signal)]);
  signal.throwIfAborted();
  const byID = new Map([...found.items, ...earlier.items ?? []].map(({ id, due }) => [id, { id, due: Date.parse(due) }]));
  last.matches = [...byID.values()].sort((a, b) => b.due - a.due);
  return { matches: last.matches, areTooMany: found.more, payloadsHidden: found.first.payloads_hidden, at: new Date(now()).toISOString() };
}

const amongMatches = (matches, signal) => ({
  count: async (counter, params) => (await Promise.all(requestsFor(matches, params).map((request) => counter(request, signal)))).reduce(added),
  list: async (params, rows) => withKnownPreviews(await listAmong(matches, params, rows, signal)),
});

// ofManyMatches searches once for each number and for the list, and follows only the rows.
function ofManyMatches(view, signal) {
  function once(name, params, read) {
    const key = name + query({ ...params, ended_from: undefined }); // a period moves with the clock
    if (!view.answers.has(key)) view.answers.set(key, read(params, view.signal));
    return view.answers.get(key);
  }
  return {
    count: (counter, params) => once(counter.name, params, counter),
    async list(params, rows) {
      const found = await once('list', params, () => most('/executions', params, listedAtMost, view.signal));
      const shown = await listAmong(found.items.slice(0, rows), {}, rows, signal);
      return withKnownPreviews({ ...shown, more: found.more || found.items.length > rows });
    },
  };
}

// slot keeps the work for one key, and aborts it when another key follows.
function slot() {
  let key; let value; let work;
  const clear = () => { work?.abort(); key = undefined; };
  function of(wanted, begin) {
    if (key === wanted) return value;
    clear();
    key = wanted; work = new AbortController();
    value = begin(work.signal);
    return value;
  }
  return { of, clear };
}

// payloadSearch serves one page. It calls onSearch whenever it begins to read payloads. A search that has failed is
// repeated only after forget.
export function payloadSearch(onSearch) {
  const search = slot(); const numbers = slot();

  // source is like wholeHistory for a filter with a payload's text, and also says what the search has found, and when.
  async function source(filter, signal) {
    const { payload, kind, job, group, key, awaited_by: parent } = filter;
    const params = { payload, kind, job, group, key, awaited_by: parent };
    const found = await search.of(query(params), (ofSearch) => { numbers.clear(); onSearch(); return findMatches(query(params), params, ofSearch); });
    if (!found.areTooMany) return { ...found, ...amongMatches(found.matches, signal) };
    signal.throwIfAborted();
    const view = numbers.of(query(filter), (ofView) => { onSearch(); return { signal: ofView, answers: new Map(), at: new Date(now()).toISOString() }; });
    return { ...found, at: view.at, ...ofManyMatches(view, signal) };
  }
  return { source, recount: numbers.clear, forget: () => { search.clear(); numbers.clear(); } };
}
