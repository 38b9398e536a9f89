// The pause of a group in all jobs.

import { groupHref, h, jobLink, swap, table, when } from './dom.js';
import { get, may, most, post, query } from './api.js';
import { ask } from './dialog.js';
import { Objection } from './modal.js';
import { pager } from './pager.js';
import { showSkipped } from './skipped.js';
import { toast } from './toast.js';

const named = (group) => h('code', { class: 'group' }, group);
const why = ({ paused_by: by, pause_note: note }) => `${by ? ` by ${by}` : ''}${note ? `: ${note}` : ''}`;

async function pause(group) {
  const done = await ask({
    title: 'Pause this group in all jobs?', confirm: 'Pause in all jobs', fields: [{ name: 'note', label: 'Reason (optional)' }],
    text: [h('span', null, 'No work of the group ', named(group), ' starts until you resume it, even in jobs in which it has no work yet, or that are added later.'),
      'Its items and retries wait. Its schedules skip their due times, which need not run later. Running attempts finish.'],
    act: (v) => post('/groups:pause', { group, note: v.note || undefined }),
  });
  if (done?.was_paused) toast(`The group was already paused in all jobs${why(done.pause ?? {})}. One resume ends it for all.`, 'warn');
  else if (done) toast('Paused the group in all jobs');
  return done;
}

// stillHeld takes a job in which the pause of a group has ended. If another pause may hold the group, it returns the end of a
// sentence about the group.
export async function stillHeld(job, group) {
  const found = await get(`/groups:jobs${query({ group, job: job.id })}`).catch(() => null);
  if (found?.pause_in_all_jobs) return 'waits, because it is still paused in all jobs';
  if (job.state?.paused) return `waits, because ${job.id} itself is paused`;
  return found ? '' : 'may still wait: Chronos could not check whether it is paused in all jobs';
}

// ownPauses lists the jobs that have paused the group by themselves.
const ownPauses = async (group) => (await most('/groups:jobs', { group }, Infinity)).items.filter((w) => w.pause && !w.pause.in_all_jobs);

const perJob = (jobs) => h('ul', { class: 'per-job' }, jobs.map(({ job, pause: p }) => h('li', null, jobLink(job), ': paused', p.failed ? ' by a failure' : why(p))));

async function resume(group, seen) {
  const own = await ownPauses(group);
  const done = await ask({
    title: 'Resume this group in all jobs?', confirm: 'Resume in all jobs',
    text: [h('span', null, 'The waiting work of the group ', named(group), ' starts, in its order, and its schedules go on.'),
      ...(own.length ? [h('strong', null, 'These jobs have a pause of their own, which stays until you end it there:'), perJob(own)] : [])],
    async check() {
      const now = (await get(`/groups:jobs${query({ group, limit: 1, sync: true })}`)).pause_in_all_jobs;
      if (now && (now.paused_at !== seen?.paused_at || why(now) !== why(seen))) throw new Objection(`Nothing was resumed, because its pause has changed meanwhile. It is paused${why(now)}.`, 'Resume anyway');
    },
    act: () => post('/groups:resume', { group }),
  });
  if (!done) return done;
  const left = (await ownPauses(group).catch(() => own)).map((w) => w.job);
  const rest = left.length ? `. It stays paused in ${left.join(', ')}` : '';
  toast(`${done.was_paused ? 'Ended the pause in all jobs' : 'Somebody had already ended the pause in all jobs'}${rest}`, done.was_paused && !rest ? 'good' : 'warn');
  showSkipped(done.skipped, group);
  return done;
}

// allJobsPause returns a button and a notice for the first page of groups:jobs, and the jobs that are shown. run makes
// a button's handler of an action.
export function allJobsPause(group, { pause_in_all_jobs: paused, can_pause: canPause, can_resume: canResume }, jobs, run) {
  const button = (label, act) => h('button', { type: 'button', id: 'pause-all', 'data-key': 'pause all', on: { click: run(() => act(group, paused)) } }, label);
  const isHalfResumed = !paused && jobs.some((w) => w.pause?.in_all_jobs);
  const notice = (...text) => h('p', { class: 'notice warn', id: 'paused-in-all' }, text, !canResume && may('resume') && '. Only somebody who may resume every job can end that.');
  if (paused) return { button: canResume && button('Resume in all jobs', resume), notice: notice('Paused in all jobs ', when(paused.paused_at, false), why(paused)) };
  if (isHalfResumed) return { button: canResume && button('Resume in all jobs', resume), notice: notice('A resume in all jobs has not finished, so some jobs still hold the group') };
  return {
    button: canPause && button('Pause in all jobs', pause),
    notice: !canPause && may('pause') && h('p', { class: 'faint' }, 'You may pause only some jobs. In the others, the group goes on.'),
  };
}

// allJobsPausesCard lists the groups that are paused in all jobs. Nothing else shows one that has no work.
export function allJobsPausesCard(after) {
  const node = h('section', { class: 'card', id: 'paused-in-all-jobs', hidden: true });
  const pages = pager('groups paused in all jobs', after);
  const read = (params) => get(`/groups:paused${query(params)}`).catch((e) => { if ([404, 405].includes(e.status)) return { items: [] }; throw e; }); // during an upgrade, a node of the last release may answer

  async function update() {
    const page = await pages.read(read);
    if (!page) return;
    node.hidden = !page.items.length;
    swap(node, !node.hidden && [h('h2', null, 'Groups that are paused in all jobs'),
      table('Groups that are paused in all jobs, by name', ['Group', 'Since', 'By'], page.items.map((g) => [
        h('div', { class: 'item' }, h('a', { href: groupHref(g.group), class: 'group', 'data-key': `paused in all ${g.group}` }, g.group)),
        when(g.paused_at, false), h('div', { class: 'words' }, g.paused_by, g.pause_note && `: ${g.pause_note}`)])),
      pages.buttons(page)]);
  }
  return { node, update };
}
