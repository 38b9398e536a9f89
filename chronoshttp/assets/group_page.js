// One group, such as a customer, in all jobs that the user may read.

import { complainIn, empty, executionsHref, h, jobLink, path, swap } from './dom.js';
import { get, may, most, query } from './api.js';
import { endingBar } from './group_end.js';
import { allJobsPause } from './group_pause.js';
import { groupState, then } from './groups.js';
import { withPayloads } from './item.js';
import { ledger } from './ledger.js';
import { readOwed } from './owed.js';

const jobsAtOnce = 20; const rows = 10;

// withIdleJobs adds the jobs in which the group has only a history, because a user may want to pause it there, too.
function withIdleJobs(busy, history, limit) {
  const idle = [...history].filter((job) => !busy.items.some((w) => w.job === job)).sort().map((job) => ({ job, unfinished: 0, can_end: false }));
  const items = [...busy.items, ...(busy.more ? [] : idle)];
  return { items: items.slice(0, limit), more: busy.more || items.length > limit };
}

const isMissing = (job) => get(`/jobs/${path(job)}`).then(() => false, (e) => { if (e.status === 404) return true; throw e; });

// withRepairs adds what the group owes in a job, and whether that job is gone. Only a job that exists has schedules, pauses or unfinished work.
async function withRepairs(group, w, isPausedInAll) {
  const isGone = !w.schedule && !w.pause && !w.unfinished && await isMissing(w.job);
  return { ...w, isGone, isPausedInAll, owed: w.failed + w.never_ran > 0 && await readOwed(w.job, group) };
}

export function groupPage(group) {
  let shown = jobsAtOnce; let turn = 0;
  let known; // the jobs of its history. That read is costly, so later refreshes only add to them
  const error = h('div'); const action = h('div', { class: 'buttons' }); const state = h('div'); const jobs = h('div', { id: 'group-jobs' }); const failed = h('div'); const newest = h('div');
  const again = () => update().catch(complainIn(error));
  const ending = endingBar(group, again);
  const list = (filter) => get(`/executions${query(withPayloads({ group, limit: rows, ...filter }))}`);

  async function update() {
    const mine = ++turn;
    const [found, failures, history] = await Promise.all([most('/groups:jobs', { group }, shown), list({ stage: 'failed', dismissed: false }), list()]);
    known ??= new Set((await most('/groups:jobs', { group, history: true }, Infinity)).items.map((w) => w.job));
    for (const { job } of history.items) known.add(job);
    const listed = withIdleJobs(found, known, shown);
    const all = await Promise.all(listed.items.map((w) => withRepairs(group, w, Boolean(found.first.pause_in_all_jobs))));
    if (mine !== turn) return;
    const isPartial = found.first.jobs_hidden;
    swap(error);
    const pause = allJobsPause(group, found.first, all, (act) => then(act, again));
    swap(state, pause.notice);
    swap(action, pause.button, ((found.more && may('cancel')) || found.items.some((w) => w.can_end)) && ending.button(isPartial));
    swap(jobs, isPartial && h('p', { class: 'faint' }, 'You may read only some jobs, so others may have this group, too.'),
      all.length ? h('div', { class: 'card jobs-of-group' }, all.map(jobPart)) : empty('Nothing of this group was found', 'The name must match exactly. Retention removes old executions.'),
      listed.more && h('p', { class: 'more' }, h('button', { type: 'button', 'data-key': 'more jobs', on: { click: () => { shown += jobsAtOnce; again(); } } }, 'Show more jobs')));
    swap(failed, listCard('failures', 'Failures', failures, 'All failures', { stage: 'failed' }));
    swap(newest, listCard('runs', 'Newest executions', history, 'Search and filter'));
  }

  const jobPart = (work) => h('section', { class: 'call', 'aria-label': `In the job ${work.job}`, 'data-job': work.job }, groupState(group, work, h('h2', null, jobLink(work.job)), again));

  const listCard = (id, title, { items }, more, filter) => items.length > 0 && h('section', { class: 'card', id },
    h('div', { class: 'listhead' }, h('div', null, h('h2', null, title)), h('div', { class: 'links' }, h('a', { href: executionsHref({ group, ...filter }), 'data-key': more }, more))),
    ledger(`${title} of the group`, items, { group, ends: true, after: again }));

  return {
    title: `Group ${group}`, error, update,
    node: h('div', null, h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumb' }, h('a', { href: '#/groups' }, 'Groups'), ' / ', h('span', { 'aria-current': 'page' }, group)),
      h('div', { class: 'head' }, h('h1', null, 'Group ', h('span', { class: 'group' }, group)), action), error, state, ending.node, jobs, failed, newest,
      may('payload') && h('p', null, h('a', { href: executionsHref({ payload: group }) }, 'Search payloads for this name'))),
  };
}
