// What a group owes: its failures, and its due times that never ran, as far as nothing has made up for them.

import { count, h, plural } from './dom.js';
import { get, post, query } from './api.js';
import { ask } from './dialog.js';
import { countNeverRan } from './risks.js';
import { toast } from './toast.js';

const most = 1000; // of the records that are counted and run at once

// readOwed counts what a group owes. expired, unless it is left out, selects a part of that.
export async function readOwed(job, group, expired) {
  const selection = { job, group, owed: true, expired, dismissed: 'false', up_to: most };
  const [late, counts] = await Promise.all([countNeverRan(selection), get(`/executions:counts${query({ ...selection, stage: 'failed' })}`)]);
  return { late: late.count, failed: counts.failed.count, count: late.count + counts.failed.count, isFloor: late.count_is_floor || counts.failed.count_is_floor };
}

export const owedText = ({ late, failed, isFloor }, heading = 'Not done yet') => `${heading}: ${isFloor ? 'at least ' : ''}${[late > 0 && `${plural(late, 'due time')} that never ran`, failed > 0 && plural(failed, 'failed execution')].filter(Boolean).join(' and ')}.`;

// runOwed runs no more than its dialog has counted. subject names the group.
export async function runOwed(job, group, subject, paused) {
  const [owed, expired] = await Promise.all([readOwed(job, group, false), readOwed(job, group, true)]);
  if (!owed.count) { toast(expired.count ? 'All of it has expired. You can dismiss it below.' : 'No failed or missed work is left', 'warn'); return true; }
  const redrive = async (limit, filter) => limit && (await post(`/executions:redrive${query({ job, group, owed: true, limit, ...filter })}`)).count;
  const done = await ask({
    title: 'Run the failed and missed work of this group?', confirm: 'Run failed and missed work',
    text: [h('span', null, subject), h('strong', null, owedText(owed, expired.count ? 'Not done yet, and not expired' : undefined)), 'Each runs once with its original due time, so no later repair runs it again.',
      expired.count > 0 && `${expired.isFloor ? 'At least ' : ''}${count(expired.count)} more ${expired.count === 1 ? 'has' : 'have'} expired. This leaves them out, and you can dismiss them below.`,
      paused && h('strong', null, 'The group or its job is paused, so they may wait until the pause ends.')].filter(Boolean),
    act: async () => ({ count: await redrive(owed.failed, { stage: 'failed' }) + await redrive(owed.late, { never_ran: true }) }),
  });
  if (done) toast(done.count ? `Started ${plural(done.count, 'execution')}` : 'Nothing was started: somebody has run or dismissed it meanwhile', done.count ? 'good' : 'warn');
  return done;
}
