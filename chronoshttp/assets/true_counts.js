// How many executions have really ended. A count of the history is too low once retention has removed some.

import { count, h } from './dom.js';
import { get, query } from './api.js';
import { failedIn } from './failure_counts.js';
import { failed, ifCounted, succeeded } from './numbers.js';

const lengths = { '1h': '1h', '24h': '24h', '7d': '168h' };

// trueCounts returns the remark below the counts of a filter. Chronos keeps full counts for kinds, but not for jobs, groups, keys, children, errors or payloads.
export async function trueCounts({ kind, job, group, key, awaited_by: parent, text, payload, ended }) {
  const last = !job && !group && !key && !parent && !text && !payload && lengths[ended];
  const all = last && await ifCounted(await get('/cluster'), async () => (await get(`/activity${query({ kind, last, step: last })}`)).items[0]);
  return h('p', { class: 'faint remark', id: 'true-counts' }, 'These numbers count what the history has kept.',
    all && [' In all, ', h('strong', null, `${count(succeeded(all))} succeeded`), ' and ', h('strong', null, `${count(failed(all))} ${failedIn(ended)}`), ', including failures that were repaired.']);
}
