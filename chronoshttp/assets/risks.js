// What speaks against a redrive: work that has expired, and failed steps that would run a second time.

import { count, path } from './dom.js';
import { get, query } from './api.js';

// expiredText says how many of some executions or due times have expired.
export function expiredText(expired, total) {
  if (expired >= total) return total === 1 ? 'It has expired.' : `All ${count(total)} have expired.`;
  return `${count(expired)} of them ${expired === 1 ? 'has' : 'have'} expired.`;
}

// countNeverRan counts the due times of a selection. Unless that selects by expiry, the server counts only what a redrive
// runs, so the expired ones are added.
export async function countNeverRan(selection, signal) {
  const ask = (expired) => get(`/executions:never-ran${query({ ...selection, expired })}`, signal);
  if ((selection.expired ?? '') !== '') return ask(selection.expired);
  const [a, b] = await Promise.all([ask(false), ask(true)]);
  return { count: a.count + b.count, in_cut_ranges: (a.in_cut_ranges ?? 0) + (b.in_cut_ranges ?? 0), count_is_floor: a.count_is_floor || b.count_is_floor };
}

export const failedStepsField = { name: 'failed', type: 'checkbox', label: 'Repeat all failed steps. A step whose fallback has succeeded runs again, too, so its work may be done twice.' };

// withRisks reads an execution anew, because a list lacks its risks and steps. If that fails, the next call says why.
export const withRisks = (x) => get(`/executions/${path(x.id)}`).catch(() => x);
