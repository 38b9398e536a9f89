// The way from a searched text to the executions that have it in their errors.

import { executionsHref, h, plural, swap } from './dom.js';
import { get, query } from './api.js';

// countInErrors counts the executions of a filter whose errors contain a text.
export async function countInErrors(text, filter, signal) {
  const counts = Object.values(await get(`/executions:counts${query({ ...filter, error: text, up_to: 1000 })}`, signal)).filter((n) => n.count > 0);
  return { count: counts.reduce((all, n) => all + n.count, 0), isFloor: counts.some((n) => n.count_is_floor) };
}

const link = (text, filter, label) => h('a', { href: executionsHref({ ...filter, text }), id: 'search-errors', 'data-key': 'errors' }, label);

export const errorOffer = (text, filter) => h('p', null, link(text, filter, `Search errors for “${text}”`));

// errorMatches says beside a search in payloads how many errors have its text. That search does not wait for the count.
export function errorMatches() {
  const node = h('div', { id: 'in-errors' });
  let counting;
  const stop = () => { counting?.abort(); swap(node); };

  async function show({ payload: text, kind, job, group, key, awaited_by: parent }) {
    stop();
    counting = new AbortController();
    const { signal } = counting; const filter = { kind, job, group, key, awaited_by: parent };
    swap(node, errorOffer(text, filter)); // it stays if the count hangs or fails
    const n = await countInErrors(text, filter, signal).catch(() => null);
    if (!n || signal.aborted) return;
    swap(node, n.count ? h('p', { class: 'notice' }, link(text, filter, `Show ${n.isFloor ? 'at least ' : ''}${plural(n.count, 'execution')} with this text in the error`))
      : h('p', { class: 'faint' }, 'No error has this text.'));
  }
  return { node, show, stop };
}
