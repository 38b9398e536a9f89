// The children that an execution has enqueued with AwaitAll.

import { count, executionsHref, h, section } from './dom.js';
import { get, query } from './api.js';

const upTo = 10_000_000; // the server reads all children, wherever it stops counting
const restPerRead = 10; // a count of very many children takes seconds, so the next one waits so many times as long

// mayHaveChildren includes a success, because that keeps no steps. A wait ends an attempt.
const mayHaveChildren = (x) => (x.steps ? x.steps.some((s) => s.waiting === 'children') : x.final && x.attempt > 1);

// childCounter returns a function that counts the children of an execution by stage, or returns null.
export function childCounter() {
  let counts = null; let state; let restsUntil = 0;
  return async (x) => {
    if (!mayHaveChildren(x)) return null;
    const began = performance.now(); const stateNow = `${x.status} ${x.attempt}`;
    if (stateNow === state && began < restsUntil) return counts;
    counts = await get(`/executions:counts${query({ awaited_by: x.id, up_to: upTo })}`);
    const took = performance.now() - began;
    state = stateNow; restsUntil = took < 250 ? 0 : began + restPerRead * took;
    return counts;
  };
}

const stages = [['waiting', 'waiting'], ['running', 'running'], ['retrying', 'retrying'], ['failed', 'failed'], ['succeeded', 'succeeded'], ['other', 'canceled or not run']];

// childrenCard is left out if there are no children that the user may read.
export function childrenCard(x, counts) {
  const all = stages.reduce((n, [stage]) => n + counts[stage].count, 0);
  const ended = counts.succeeded.count + counts.failed.count + counts.other.count;
  const link = (stage, text) => h('a', { href: executionsHref({ stage, awaited_by: x.id }), 'data-key': `children ${stage}` }, text);
  const parts = stages.filter(([stage]) => counts[stage].count > 0).map(([stage, name], i) => [i > 0 && ', ', link(stage, `${count(counts[stage].count)} ${name}`)]);
  return all > 0 && section('Children', h('p', null, `${count(ended)} of ${count(all)} ended: `, parts, '.'), h('p', null, link('', 'Show all children')));
}
