// Groups that wait or are paused, and what a user can do with one.

import { showSkipped } from './skipped.js';
import { chip, count, executionHref, executionsHref, groupHref, h, jobHref, jobLink, path, plural, span, swap, table, when } from './dom.js';
import { get, isColleague, post, query } from './api.js';
import { button, end, endsPauseText } from './actions.js';
import { ask } from './dialog.js';
import { field } from './fields.js';
import { formDialog } from './form_dialog.js';
import { afterFailureText } from './group_end.js';
import { stillHeld } from './group_pause.js';
import { scheduleLine, scheduleOf } from './group_schedules.js';
import { newKey, ownKey, preview, withPayloads } from './item.js';
import { Objection } from './modal.js';
import { ageOf } from './numbers.js';
import { owedText, readOwed, runOwed } from './owed.js';
import { pager } from './pager.js';
import { cancelChoices, phasesText, readPhases } from './phases.js';
import { withRisks } from './risks.js';
import { schedulePreview } from './schedule_preview.js';
import { statusText } from './status.js';
import { reportTrigger, reportUnanswered } from './trigger.js';
import { toast } from './toast.js';

const note = { name: 'note', label: 'Reason (optional)' };

const pausedGroups = (job, params) => get(`/jobs/${path(job)}:paused-groups${query(params)}`);
const send = (job, action, body) => post(`/jobs/${path(job)}:${action}-group`, body);
const named = (job, group) => ['The group ', h('code', { class: 'group' }, group), ` of ${job}`];
const currentPause = async (job, group) => (await pausedGroups(job, { group, sync: true })).items[0];

// objectIfEdited throws if a colleague has changed the schedule of a group since the user saw it.
async function objectIfEdited(job, seen, anyway) {
  const now = await scheduleOf(job, seen.group, true);
  if (!now) throw new Error('Somebody has removed the schedule meanwhile.');
  if (now.schedule !== seen.schedule) throw new Objection(`Somebody has changed the schedule meanwhile: ${now.schedule_in_words}.`, anyway);
}

// pause pauses a group. Its dialog asks for the group's name, unless the caller gives it.
async function pause(job, group) {
  const done = await ask({
    title: group ? 'Pause this group?' : `Pause a group of ${job}?`, confirm: 'Pause group', fields: group ? [note] : [{ name: 'group', label: 'Group' }, note],
    text: [group && h('span', null, named(job, group)), 'Its retries and later triggers wait until you resume it, and a schedule of its own skips its due times, which need not run later. Running attempts and other groups continue.'].filter(Boolean),
    async act(v) {
      await send(job, 'pause', { group: group || v.group, note: v.note || undefined });
      return await currentPause(job, group || v.group).catch(() => null) ?? {};
    },
  });
  if (isColleague(done?.paused_by)) toast(`${done.paused_by} has already paused the group in ${job}`, 'warn');
  else if (done) toast(`Paused the group in ${job} only`);
  return done;
}

async function resume(job, { group, failed, failure, paused_at: pausedAt }) {
  let isPaused; // by this job itself, when the user confirms
  const advice = failure && (await withRisks(failure)).expired ? 'It has expired, so its job allows no further attempt.' : 'To keep the order, run it again instead.';
  const done = await ask({
    title: failed ? 'Resume this group without its failed work?' : 'Resume this group?', confirm: 'Resume group', danger: Boolean(failed),
    text: [h('span', null, named(job, group)), failed ? `What has failed stays failed, and later triggers run without it. ${advice}` : 'Its waiting executions start, in their order.'],
    async check() {
      const now = await currentPause(job, group);
      isPaused = now && !now.in_all_jobs;
      if (!isPaused || now.paused_at === pausedAt) return;
      throw new Objection(`Nothing was resumed, because ${now.failed ? 'a failure' : now.paused_by || 'the program'} has paused the group anew${!now.failed && now.pause_note ? `: ${now.pause_note}` : ''}.`, 'Resume anyway');
    },
    act: () => (isPaused ? send(job, 'resume', { group }) : { id: job }),
  });
  if (!done) return done;
  const held = await stillHeld(done, group);
  if (!isPaused) { toast(held ? `Its pause in ${job} had already ended, but the group ${held}` : 'The group was already resumed', 'warn'); return done; }
  toast(held ? `Ended the pause in ${job}, but the group ${held}` : 'Resumed the group', held ? 'warn' : 'good');
  showSkipped([done], group);
  return done;
}

async function cancel(job, group) {
  const phases = await readPhases({ job, group });
  if (!phases.count) { toast('The group has no unfinished execution', 'warn'); return null; }
  const done = await ask({
    title: `Cancel ${plural(phases.count, 'unfinished execution')} of this group?`, confirm: 'Cancel executions', dismiss: 'Close', danger: true, choices: cancelChoices(phases),
    text: [h('span', null, named(job, group)), 'Waiting executions end at once; if you cancel all, also those that arrive before you confirm. The handlers of running ones are asked to stop. A paused group stays paused, and a schedule goes on.',
      h('strong', null, phasesText(phases))],
    act: ({ choice }) => (choice?.phase ? post(`/executions:cancel${query({ job, group, phase: choice.phase, to: phases.at })}`) : send(job, 'cancel', { group })),
  });
  if (done) toast(done.count ? `Canceled ${plural(done.count, 'execution')}` : 'Nothing was canceled: all had ended meanwhile', done.count ? 'good' : 'warn');
  return done;
}

// addRun triggers a group without a payload, so that the scheduler takes that of the group's schedule.
async function addRun(job, { group, paused }) {
  const owed = await readOwed(job, group);
  const key = newKey(); let isUnanswered = false;
  const done = await ask({
    title: 'Add an extra run for this group?', confirm: 'Add an extra run', danger: owed.count > 0, fields: [note],
    text: [h('span', null, named(job, group)), 'This is one further execution, with the payload of the group’s schedule. It waits for the group’s earlier executions, and takes the place of none.',
      owed.count > 0 && h('strong', null, `${owedText(owed)} An extra run does not settle that, so a repair would do the work again. Choose “Run failed and missed work” instead.`),
      paused && h('strong', null, 'The group or its job is paused, so it runs when the pause ends.')].filter(Boolean),
    act: async (v) => {
      if (!await scheduleOf(job, group, true)) throw new Error('Somebody has removed the schedule and its payload, so this request was not sent.');
      return post(`/jobs/${path(job)}:trigger`, { group, note: v.note || undefined }, { 'Idempotency-Key': key }).catch((problem) => {
        isUnanswered ||= problem.uncertain;
        throw problem;
      });
    },
  });
  if (done) reportTrigger(done);
  else if (isUnanswered) reportUnanswered(job, key);
  return done;
}

const keptOptions = /; (from|until|except|short|every|business-day|roll|holidays|not)=[^;|]*[^;| ]/g;

// dropBoxes returns a checkbox for each option of a schedule that an edit keeps.
const dropBoxes = (schedule) => [...new Map([...schedule.matchAll(keptOptions)].map(([option, name]) => [name, option.slice(2)]))]
  .map(([name, option]) => field({ name, label: `Drop ${option}`, type: 'checkbox', wide: true }));

async function reschedule(job, group) {
  const old = await get(`/jobs/${path(job)}:schedule${query({ group })}`); // the page may show an older one
  const text = field({ name: 'schedule', label: 'Schedule', mono: true, wide: true, hint: 'Without CRON_TZ= before it, the group keeps its time zone.' });
  const why = field({ ...note, wide: true });
  const boxes = dropBoxes(old.schedule);
  const drop = () => boxes.filter((box) => box.value).map((box) => box.name);
  const times = schedulePreview(text, () => ({ id: job, group, drop: drop() }));
  for (const box of boxes) {
    box.input.addEventListener('change', () => {
      text.value = text.value.replace(keptOptions, (option, name) => (drop().includes(name) ? '' : option));
      times.update();
    });
  }
  // A repeated bound would count as typed, and could not move with the time of day. Rules of a union may differ in theirs.
  text.value = old.schedule.includes('|') ? old.schedule : old.schedule.replace(keptOptions, '');
  text.input.addEventListener('input', times.update);
  times.update();
  const done = await formDialog({
    name: 'reschedule', title: 'Edit the schedule', confirm: 'Save schedule', fields: [text, why],
    body: [h('p', null, named(job, group), ' keeps its payload.', old.paused && ' Saving does not end the pause.'), h('div', { class: 'fields' }, text.node, boxes.map((box) => box.node), times.node, why.node)],
    check: () => objectIfEdited(job, old, 'Save anyway'),
    act: () => post(`/jobs/${path(job)}:reschedule${query({ note: why.value })}`, { group, schedule: text.value.trim(), drop: drop() }),
  }).done;
  if (done) toast(`Saved the schedule: ${done.schedule_in_words}`);
  return done;
}

async function unschedule(job, schedule) {
  const { group } = schedule;
  const done = await ask({
    title: 'Remove the schedule of this group?', confirm: 'Remove schedule', danger: true,
    text: [h('span', null, named(job, group)), 'Its payload is removed, too, and due times that have not started are canceled. Retries, items and a pause stay: for a customer who leaves, end the group. To stop it only for a while, pause the group.'],
    check: () => objectIfEdited(job, schedule, 'Remove anyway'),
    act: () => post(`/jobs/${path(job)}:unschedule`, { group }),
  });
  if (done) toast('Removed the schedule');
  return done;
}

async function endGroup(job, group) {
  const [phases, owed] = await Promise.all([readPhases({ job, group }), readOwed(job, group)]);
  const done = await ask({
    title: 'End this group in this job?', confirm: 'End in this job', danger: true,
    text: [h('span', null, named(job, group)), 'This is for a customer who leaves. It removes the schedule, cancels unfinished executions, dismisses failed and missed work, and ends a pause. The history stays, and other jobs go on.', afterFailureText,
      phases.count > 0 && h('strong', null, `Unfinished: ${phasesText(phases)}`), owed.count > 0 && h('strong', null, owedText(owed))].filter(Boolean),
    act: () => send(job, 'end', { group }),
  });
  if (done) toast('Ended the group');
  return done;
}

// then makes the handler of a button.
export const then = (act, after) => async () => {
  try {
    if (await act()) after();
  } catch (error) {
    toast(error.detail || error.message, 'failed');
  }
};

export const pauseGroupButton = (job, after) => button('pause', 'Pause a group', then(() => pause(job), after), { 'aria-label': `Pause a group of ${job}`, 'data-key': 'pause a group' });

// groupButtons returns the buttons for a group in one job. work is what is known of it there, as far as the caller has read
// that: an item of groups:jobs, what the group owes, whether the job is gone, and whether the group is paused in all jobs.
function groupButtons(group, { job, pause: paused, schedule, owed, unfinished, isGone, isPausedInAll, can_end: canEnd }, after) {
  const one = (action, label, act, name = label, look = 'small') => button(action, label, then(act, after), { class: look, 'aria-label': `${name} ${group}`, 'data-key': `${name} ${job} ${group}` });
  const holding = paused?.failure && !paused.failure.dismissed ? 1 : 0; // it has a button of its own
  return h('span', { class: 'buttons' },
    owed?.count > holding && one('redrive', 'Run failed and missed work', () => runOwed(job, group, named(job, group), Boolean(paused || schedule?.paused)), 'Run failed and missed work of', 'small primary'),
    paused?.failure && one('redrive', 'Run the failure again', () => end(paused.failure, 'redrive', { remark: endsPauseText }), 'Run the failure again in'),
    schedule && one('trigger', 'Add an extra run', () => addRun(job, schedule), 'Add an extra run for'),
    schedule && one('trigger', 'Edit schedule', () => reschedule(job, group), 'Edit schedule of'),
    paused ? !paused.in_all_jobs && one('resume', 'Resume group', () => resume(job, paused)) : !isGone && !isPausedInAll && one('pause', 'Pause group', () => pause(job, group)),
    unfinished !== 0 && one('cancel', 'Cancel unfinished work', () => cancel(job, group), 'Cancel unfinished work of'),
    schedule && one('cancel', 'Remove schedule', () => unschedule(job, schedule)),
    canEnd && one('cancel', 'End in this job', () => endGroup(job, group), 'End in this job the group'));
}

function cause(job, { group, failed, failure, paused_by: by, pause_note: why, in_all_jobs: inAll }) {
  if (inAll) return h('span', null, h('a', { href: groupHref(group), 'data-key': `cause ${job} ${group}` }, 'Paused in all jobs'), ` by ${by}`, why && `: ${why}`);
  if (!failed) return h('span', null, by ? `Paused by ${by}` : 'Paused on request', why && `: ${why}`);
  if (!failure) return h('a', { href: executionsHref({ job, group, stage: 'failed' }), 'data-key': `cause ${job} ${group}` }, 'Executions have failed');
  return h('span', null, h('a', { href: executionHref(failure.id), 'data-key': `cause ${job} ${group}` }, 'An execution has failed'), failure.error && [': ', h('span', { class: 'wrong' }, failure.error.slice(0, 300))]);
}

const repairs = '“Run the failure again” puts a failed execution back at the head of its group, and ends the pause that it has caused. “Resume group” goes on without it.';

// groupState shows a heading, what a group has in one job, and its buttons. work is as for groupButtons.
export function groupState(group, work, heading, after) {
  const { job, pause: paused, schedule, owed, unfinished } = work;
  const lines = [
    work.isGone && h('p', { class: 'faint' }, 'This job does not exist. Its executions stay in the history.'),
    paused && h('p', null, chip('paused'), ' ', when(paused.paused_at, false), ' · ', cause(job, paused)), paused?.failed && h('p', { class: 'faint' }, repairs), schedule && scheduleLine(schedule),
    unfinished > 0 && h('p', null, h('a', { href: executionsHref({ job, group }), 'data-key': `unfinished ${job}` }, plural(unfinished, 'unfinished execution')), `: ${phasesText(work)}`),
    owed?.count > 0 && h('p', { class: 'strong group-owed' }, owedText(owed)),
  ].filter(Boolean);
  return [h('div', null, heading, lines, !lines.length && unfinished === 0 && h('p', { class: 'faint' }, 'Nothing waits here, and nothing needs a repair.')), groupButtons(group, work, after)];
}

// pauseOf reads the pause of a group. It returns undefined if there is none, and null if the job does not exist.
export const pauseOf = (job, group) => pausedGroups(job, { group }).then((found) => found.items[0], (e) => { if (e.status === 404) return null; throw e; });

// groupNotice is for a list of a group's executions. It leads to the group's page, and has the group's state if the list is of one job.
export async function groupNotice(job, group, after) {
  const link = h('a', { href: groupHref(group), 'data-key': 'group page' }, 'Open the group’s page, with all its jobs');
  const paused = job ? await pauseOf(job, group) : null;
  if (paused === null) return h('p', { class: 'notice' }, link);
  const schedule = (await get(`/jobs/${path(job)}`)).state.schedules && await scheduleOf(job, group);
  const work = { job, pause: paused, schedule: schedule || null, owed: await readOwed(job, group) };
  return h('div', { class: `notice call${paused ? ' warn' : ''}`, id: 'group-state' }, groupState(group, work, h('p', null, named(job, group), ' · ', link), after));
}

// pausedGroupsCard lists the paused groups of a job, one page at a time.
export function pausedGroupsCard(id, after) {
  const node = h('section', { class: 'card', id: 'paused-groups', hidden: true });
  const pages = pager('paused groups', after);

  async function update(job) {
    const total = job?.state.paused_groups;
    const page = await pages.read((params) => (total ? pausedGroups(id, params) : { items: [] }));
    if (!page) return;
    node.hidden = !page.items.length;
    swap(node, !node.hidden && [h('h2', null, `${count(total)} paused ${total === 1 ? 'group' : 'groups'}`), page.items.some((g) => g.failed) && h('p', { class: 'faint' }, repairs),
      table('Paused groups, by name', ['Group', 'Since', { name: 'Why', class: 'most' }, { name: 'Actions', hidden: true, class: 'end' }], page.items.map((g) => [
        h('div', { class: 'item' }, h('a', { href: groupHref(g.group), class: 'group', 'data-key': `paused ${g.group}` }, g.group)),
        when(g.paused_at, false), h('div', { class: 'item' }, cause(id, g)), groupButtons(g.group, { job: id, pause: g }, after)])),
      pages.buttons(page)]);
  }
  return { node, update };
}

// readGroups returns the largest and the oldest groups.
export async function readGroups(kind, limit = 10) {
  const [largest, oldest] = await Promise.all([undefined, true].map(async (old) => (await get(`/groups${query(withPayloads({ kind, oldest: old, limit }))}`)).items));
  return { largest, oldest, all: [...new Map([...largest, ...oldest].map((g) => [JSON.stringify([g.job, g.group, g.node]), g])).values()] };
}

export const groupsHref = (filter) => `#/groups${query(filter)}`;

function blocker({ blocker: x, paused, job, group }) {
  if (!x) return h('span', { class: 'faint' }, paused ? 'a pause' : 'its turn');
  return h('div', { class: 'item' }, h('a', { href: executionHref(x.id), 'data-key': `blocker ${job} ${group}` }, ownKey(x) || 'an item'), h('span', { class: 'faint' }, ` ${statusText(x)}${x.attempt > 1 ? `, ${x.attempt} attempts` : ''}`),
    preview(x), x.error && h('div', { class: 'wrong short', title: x.error }, x.error));
}

// groupsTable shows items of /groups. A user resumes a paused group on the group's page, which says who or what has paused it.
export const groupsTable = (groups, after) => table('Groups in which executions wait',
  ['Group', 'Job', { name: 'Waiting', class: 'right' }, { name: 'Oldest', class: 'right' }, 'Behind', { name: 'Actions', hidden: true, class: 'end' }], groups.map((g) => [
    h('div', { class: 'item' }, h('a', { href: g.group ? groupHref(g.group) : executionsHref({ job: g.job }), class: g.group ? 'group id' : 'faint', 'data-key': `group ${g.job} ${g.group}` }, g.group || 'no group'), g.node && h('span', { class: 'faint' }, ` on ${g.node}`)),
    h('div', { class: 'item' }, jobLink(g.job)), h('span', { class: 'num strong' }, count(g.backlog)), h('span', { class: 'num nowrap' }, span(ageOf(g))), blocker(g),
    g.paused ? h('a', { href: g.group ? groupHref(g.group) : jobHref(g.job), class: 'chip paused', 'data-key': `pause of ${g.job} ${g.group}` }, 'paused') : g.group && groupButtons(g.group, { job: g.job }, after),
  ]), { class: 'groups' });

// groupsCard shows up to limit of the largest or the oldest groups, of one kind or of all kinds, and a link if there are more.
export function groupsCard(kind, after, limit = 5) {
  const node = h('section', { class: 'card', id: 'groups', hidden: true });
  let order = 'largest';
  function show(lists) {
    const groups = lists[order];
    const tab = (name, label) => h('button', { type: 'button', 'data-key': name, 'aria-pressed': String(name === order), on: { click: () => { order = name; show(lists); } } }, label);
    node.hidden = !groups.length;
    swap(node, h('div', { class: 'cardhead' }, h('h2', null, 'Groups that wait'), h('div', { class: 'segments', role: 'group', 'aria-label': 'Order' }, tab('largest', 'Largest'), tab('oldest', 'Oldest'))),
      groupsTable(groups.slice(0, limit), after),
      groups.length > limit ? h('p', { class: 'remark' }, h('a', { href: groupsHref({ kind }), 'data-key': 'more groups' }, 'More groups'))
        : groups.length === limit && h('p', { class: 'faint remark' }, `These are the ${order} ${limit}.`));
  }
  return { node, show };
}
