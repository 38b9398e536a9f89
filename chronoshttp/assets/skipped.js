// What a pause has skipped. The message stays until the user closes it, because nothing else selects exactly these runs.

import { executionHref, executionsHref, h, plural } from './dom.js';
import { get, query } from './api.js';
import { expiredText } from './risks.js';
import { lastingToast } from './toast.js';

// countExpired counts the skipped runs that have expired. If that fails, the question before a redrive still counts them.
async function countExpired({ id, definition, skipped: s }, group) {
  if (!definition.expires) return 0;
  const selection = { job: id, group, status: 'skipped', from: s.from, to: s.to, ended_from: s.ended_from, expired: true };
  return (await get(`/executions:never-ran${query(selection)}`).catch(() => ({ count: 0 }))).count;
}

// showSkipped takes the answers to some resumes, and the group if one was resumed.
export async function showSkipped(jobs, group) {
  async function line(job) {
    const { id, skipped: s } = job; const wanted = s.count - (s.excused ?? 0); const expired = await countExpired(job, group);
    const filter = { stage: 'other', status: 'skipped', never_ran: true, job: id, group, due_from: s.from, due_to: s.to, since: s.ended_from, expired: expired >= wanted };
    return h('p', null, `The pause of ${group ?? id} has skipped ${s.count_is_floor ? 'over ' : ''}${plural(s.count, 'run')}. `, expired > 0 && `${expiredText(expired, s.count)} `,
      wanted > 0 && h('a', { href: executionsHref(filter), on: { click: follow } }, filter.expired ? 'Dismiss' : 'Run or dismiss'),
      s.excused > 0 && h('span', null, ` Nothing needs to run for ${s.excused === s.count ? 'the pause' : `${s.excused} of them`}. To run that anyway, open`,
        s.excused_ids.map((record) => h('span', null, ' ', h('a', { href: executionHref(record) }, record)))));
  }
  const lines = await Promise.all(jobs.filter((job) => job.skipped).map(line));
  const node = lines.length > 0 && lastingToast(lines, 'warn after-pause');
  function follow() { if (lines.length === 1) node.remove(); }
}
