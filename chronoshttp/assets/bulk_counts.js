// How many executions of a list its buttons change. The questions of bulk.js select the same, until the user chooses more.

import { count } from './dom.js';
import { get, query } from './api.js';

// taken has what a bulk action leaves out by default, for the lists whose buttons name a number.
const taken = {
  failed: { replaced: false, wanted: true, dismissed: false },
  retrying: { awaits_retry: true },
  never_ran: { wanted: true, dismissed: false },
};

// countTaken counts what “Run again”, “Run now” or “Retry now” takes of a selection. It returns nothing for other lists.
export async function countTaken(selection, signal) {
  const only = taken[selection.never_ran ? 'never_ran' : selection.stage];
  if (!only) return undefined;
  if (selection.expired === 'true') return { count: 0 }; // the user has to ask for expired work
  const params = query({ ...selection, ...only, expired: selection.stage === 'retrying' ? undefined : false });
  return selection.never_ran ? get(`/executions:never-ran${params}`, signal) : (await get(`/executions:counts${params}`, signal))[selection.stage];
}

// amountText names a part of the listed executions on a button. It has no number unless that is known, and more than none.
export function amountText(listed, part = listed) {
  if (part.count_is_floor) return 'all';
  if (!part.count) return listed.count === 1 ? 'it' : 'these';
  if (part.count < listed.count || listed.count_is_floor) return `${count(part.count)} of ${count(listed.count)}${listed.count_is_floor ? '+' : ''}`;
  return part.count === 1 ? 'it' : `all ${count(part.count)}`;
}
