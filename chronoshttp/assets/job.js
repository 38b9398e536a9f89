// One job: what it is, when it is due, its history and its versions.

import { at, chip, complainIn, count, empty, executionHref, executionsHref, facts, h, jobLink, now, path, plural, section, swap, table, when } from './dom.js';
import { get, may, most, query } from './api.js';
import { cancelBackfill, dismissButton, jobButtons, rollback, skipButton } from './actions.js';
import { alarmNotice } from './alarm_label.js';
import { lasted, onResize, timeline, wide } from './charts.js';
import { executionPlots } from './execution_plots.js';
import { unrepairedText } from './failure_counts.js';
import { findingMark, findingsCard, findingsOfJob } from './findings.js';
import { schedulesCard } from './group_schedules.js';
import { pausedGroupsCard, pauseGroupButton } from './groups.js';
import { withPayloads } from './item.js';
import { editButtons } from './job_actions.js';
import { kindLink } from './kinds.js';
import { counted } from './numbers.js';
import { ledger } from './ledger.js';
import { prunedNote } from './pruned.js';
import { attemptsMade, awaitsRetry, dueNote, jobState, nextOf, nothingDueText, unrepairedHref, whenText } from './status.js';

const dueBound = 8; // next due times that are shown
const backlog = 5; // more executions than this that wait would hide the history
const notPending = ['running', 'succeeded', 'failed', 'timed_out', 'lost', 'canceled', 'terminated', 'skipped', 'missed', 'dropped'];

export function jobPage(id) {
  const base = `/jobs/${path(id)}`;
  const error = h('div');
  const head = h('div', { class: 'head' }, h('h1', null, id));
  const about = h('div'); const next = h('div'); const lanes = h('div', { class: 'chart' }); const plots = executionPlots();
  const rows = h('div'); const versions = h('div'); const backfills = h('div'); const changes = h('div'); const diff = h('div', { 'aria-live': 'polite' });
  const verdict = h('span', { class: 'chips', hidden: true }); const unrepaired = h('div'); const trouble = h('div'); const links = h('div', { class: 'links' });
  let limit = 10; let xs = []; let chosen = null; let drawn = '';
  const again = () => update().catch(complainIn(error));
  const groups = pausedGroupsCard(id, again); const schedules = schedulesCard(id, again); const attention = findingsCard();

  function draw() {
    const ran = xs.filter((x) => attemptsMade(x) > 0);
    lanes.parentElement.hidden = !ran.length;
    plots.node.parentElement.hidden = !ran.some((x) => lasted(x) !== null);
    if (!ran.length) return;
    const to = now() + 1000; const oldest = Math.min(...xs.map((x) => Date.parse(x.due))); const from = Math.min(oldest, to - 60_000) - (to - oldest) * 0.02;
    swap(lanes, timeline(xs, { width: wide(lanes), from, to, lane: (x) => x.node || 'no node', by: 'node' }));
    plots.show(ran, { from, to });
  }

  async function compare(from, to) {
    const d = await get(`${base}:diff${query({ from, to })}`);
    const show = (v) => (v === undefined ? h('span', { class: 'faint' }, 'not set') : h('code', null, typeof v === 'string' ? v : JSON.stringify(v)));
    swap(diff, h('h3', null, `From version ${from} to ${to}`),
      d.changes.length ? table('Changes', ['Field', 'Before', 'After'], d.changes.map((c) => [h('code', null, c.field), h('span', { class: 'before' }, show(c.before)), h('span', { class: 'after' }, show(c.after))]), { class: 'diff' })
        : h('p', null, 'No differences.'),
      h('p', { class: 'faint' }, 'Secrets are not shown, so they are not compared.'));
  }

  function drawVersions(list, job) {
    const newest = list.items[0]?.number; const several = list.items.length > 1;
    const mark = JSON.stringify([list.items.map((v) => v.number), job?.version]);
    if (mark === drawn) return; // keeps what was chosen
    drawn = mark;
    const pick = (name, v) => h('input', { type: 'radio', name, value: v.number, 'aria-label': `${name === 'from' ? 'Compare from' : 'Compare to'} version ${v.number}`, 'data-key': `${name} ${v.number}`, checked: chosen ? chosen[name] === v.number : (name === 'to' ? v.number === newest : v.number === list.items[1]?.number) });
    const form = h('form', {
      on: { submit: (e) => { e.preventDefault(); const f = new FormData(form); chosen = { from: Number(f.get('from')), to: Number(f.get('to')) }; if (chosen.from && chosen.to) compare(chosen.from, chosen.to).catch((x) => swap(diff, h('p', { class: 'wrong' }, x.message))); } },
    },
    table('Versions, newest first', ['Version', ...(several ? ['From', 'To'] : []), 'Created', 'By', 'Note', { name: 'Actions', hidden: true, class: 'end' }], list.items.map((v) => [
      h('span', null, String(v.number), v.number === job?.version && [' ', chip('succeeded', 'current')], v.deleted && [' ', chip('canceled', 'deletion')]),
      ...(several ? [pick('from', v), pick('to', v)] : []), when(v.at), v.actor || h('span', { class: 'faint' }, '–'),
      [v.rolled_back_to && h('span', { class: 'label' }, `back to ${v.rolled_back_to}`), v.note || (!v.rolled_back_to && h('span', { class: 'faint' }, '–'))],
      job && !v.deleted && v.number !== job.version && may('rollback') && h('button', { type: 'button', class: 'small', 'aria-label': `Roll back to version ${v.number}`, 'data-key': `rollback ${v.number}`, on: { click: async () => { if (await rollback(job, v.number)) again(); } } }, 'Roll back'),
    ])),
    several && h('p', { class: 'more' }, h('button', { type: 'submit', 'data-key': 'compare' }, 'Compare versions')),
    list.next_cursor && h('p', { class: 'faint' }, 'Older versions are not shown.'));
    swap(versions, form);
  }

  async function update() {
    let job = null;
    try {
      job = await get(base);
    } catch (e) {
      if (e.status !== 404) throw e;
    }
    const list = await get(`${base}:versions?limit=50`); // 404 if it never was
    const crowded = job && job.state.triggers + job.state.buffered > backlog;
    const [history, due, cluster] = await Promise.all([historyOf(id, crowded, Math.max(100, limit)),
      job ? get(`${base}:next?limit=${dueBound}`) : { items: [] }, get('/cluster'), groups.update(job), schedules.update(job)]);
    swap(error);
    body.hidden = false;
    xs = history.items.slice(0, 100);
    swap(head, h('div', null, h('h1', null, id), job && jobState(job, cluster, verdict), job && summary(job), job?.definition.description && h('p', { class: 'faint' }, job.definition.description)),
      job ? h('span', { class: 'buttons' }, dismissButton(job, again), skipButton(job, again), jobButtons(job, again), mayHaveGroups(job, xs) && pauseGroupButton(id, again), editButtons(job, again)) : h('p', { class: 'notice warn' }, 'This job was deleted. Its history stays until its retention ends.'));
    if (job) swap(about, definition(job, cluster));
    about.parentElement.hidden = !job;
    swap(trouble, job && alarmNotice(job), xs.some((x) => x.stage === 'retrying' && awaitsRetry(x)) && retryNotice(id), cluster.trouble?.[id] && h('p', { class: 'notice warn' }, cluster.trouble[id]));
    swap(links, crowded && h('a', { href: executionsHref({ job: id, stage: 'waiting' }), 'data-key': 'waiting' }, 'Show those that wait'),
      h('a', { href: executionsHref({ job: id }), 'data-key': 'executions' }, 'Search and filter'));
    swap(next, nextTimes(job, due));
    draw();
    swap(rows, history.items.length ? [ledger('Executions, newest first', history.items.slice(0, limit), { job: true, after: again }),
      (history.items.length > limit || history.more) && limit < 1000 && h('p', { class: 'more' }, h('button', { type: 'button', 'data-key': 'older', on: { click: () => { limit = Math.min(1000, limit + 80); again(); } } }, 'Show older'))]
      : empty(crowded ? 'None has started or ended' : 'No executions are kept'), prunedNote(history));
    drawVersions(list, job);
    swap(backfills, job && await backfillsOf(id, again));
    swap(changes, await changesOf(id, cluster.restored));
    const findings = await findingsOfJob(id); // last, so that the buttons work even if this fails
    attention.show(findings);
    swap(verdict, findingMark(findings.filter((f) => !f.on_list)));
    verdict.hidden = !verdict.firstChild;
    swap(unrepaired, job?.state.unrepaired > 0 && !findings.some((f) => f.code === 'failing') && unrepairedNotice(job));
  }

  const body = h('div', { hidden: true }, attention.node, unrepaired, trouble, groups.node, schedules.node, h('section', { class: 'card', id: 'history' }, h('div', { class: 'listhead' }, h('h2', null, 'History'), links), rows), backfills,
    h('div', { class: 'columns' }, section('Definition', about), section('Next due', next)), section('Where it ran', lanes), section('Lateness and duration', plots.node), section('Versions', versions, diff), section('Changes', changes));
  const stop = onResize(lanes, draw);
  return {
    title: id, error, update, leave: () => { stop(); plots.stop(); },
    node: h('div', null, h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumb' }, h('a', { href: '#/jobs' }, 'Jobs'), ' / ', h('span', { 'aria-current': 'page' }, id)), head, error,
      body),
  };
}

// historyOf reads the newest executions of a job. If it is crowded, it leaves out those that wait for their first attempt.
async function historyOf(job, crowded, limit) {
  const lists = await Promise.all((crowded ? [{ stage: 'retrying' }, { status: notPending }] : [{}]).map((filter) => most('/executions', withPayloads({ job, ...filter }), limit)));
  const byID = new Map(lists.flatMap((list) => list.items).map((x) => [x.id, x])); // one that starts meanwhile is in both
  return { items: [...byID.values()].sort((a, b) => Date.parse(b.due) - Date.parse(a.due)), more: lists.some((list) => list.more), first: lists.at(-1).first };
}

// summary says in one line when a job runs.
function summary(job) {
  const next = nextOf(job);
  return h('p', null, whenText(job), next.at && [' · next due ', when(next.at, false), next.note && ` (${next.note})`]);
}

// unrepairedNotice is for failures without a finding, such as those for which a later run has made up.
function unrepairedNotice({ id, state: st }) {
  return h('div', { class: 'notice call', id: 'unrepaired' },
    h('div', null, h('p', { class: 'strong' }, unrepairedText(st.unrepaired)),
      h('p', null, 'The last one ', when(st.unrepaired_at, false), st.unrepaired_error && `: ${st.unrepaired_error}`)),
    h('a', { href: unrepairedHref(id), class: 'button', 'data-key': 'repair' }, 'Show failures'));
}

const mayHaveGroups = ({ definition: d, state: st }, xs) => !d.schedule || d.pause_group_on_failure || st.paused_groups > 0 || st.schedules > 0 || st.triggers > 0 || xs.some((x) => x.group);

const retryNotice = (job) => h('div', { class: 'notice call' }, h('div', null, h('p', null, 'Executions wait for a retry. If the cause is gone, “Retry now” ends the wait, and keeps their order.')),
  h('a', { href: executionsHref({ job, stage: 'retrying' }), class: 'button', 'data-key': 'retries' }, 'Show retries'));

// nextTimes merges the next due times of a job's schedule with those of its waiting triggers.
function nextTimes(job, { items, triggers = [] }) {
  const all = [...(job?.state.retiring ? [] : items).map((t) => ({ at: t })), ...triggers].sort((a, b) => Date.parse(a.at) - Date.parse(b.at)).slice(0, dueBound);
  if (!all.length) return empty(job?.state.schedules ? 'No due time of its own' : 'No next due time', nothingDueText(job));
  const note = (t) => dueNote(job, t.at, Boolean(t.id));
  const waiting = job.state.triggers;
  return [h('ol', { class: 'times' }, all.map((t) => h('li', null, when(t.at), t.id ? h('a', { href: executionHref(t.id), 'data-key': `next ${t.id}` }, note(t)) : h('span', { class: 'faint' }, note(t))))),
    waiting > 0 && h('p', { class: 'remark' }, h('a', { href: executionsHref({ job: job.id, stage: 'waiting' }), 'data-key': 'triggers' }, waiting === 1 ? '1 trigger waits' : `${count(waiting)} triggers wait`))];
}

function concurrency(c) {
  const shared = [(c.limit || !c.rate) && `at most ${c.limit || 1} at once`, c.rate && `at most ${c.rate} in ${c.per || '1m'}`].filter(Boolean).join(', ');
  return [c.key && `${shared} with the key ${c.key}`, c.per_group && `at most ${c.per_group} of a group at once`,
    c.rate_per_group && `at most ${c.rate_per_group} of a group in ${c.per || '1m'}`].filter(Boolean).join('; ');
}

// backfillsOf shows how far the backfills of a job have come, if it has any.
async function backfillsOf(job, after) {
  const { items } = await get(`/jobs/${path(job)}:backfills`);
  if (!items.length) return null;
  return section('Backfills', table('Backfills, newest first', ['Due times', 'Started', 'Waiting', 'Running', 'Succeeded', 'Failed executions', 'Others', { name: 'Actions', hidden: true, class: 'end' }], items.map((b) => [
    [when(b.first), ' to ', when(b.last)], when(b.at), ...[b.waiting, b.running, b.succeeded, b.failed, b.canceled + b.skipped].map(String),
    b.waiting > 0 && may('cancel') && h('button', { type: 'button', class: 'small danger', 'aria-label': `Cancel the rest of the backfill from ${b.first}`, 'data-key': `backfill ${b.id}`, on: { click: async () => { if (await cancelBackfill(job, b)) after(); } } }, 'Cancel the rest')])));
}

// changesOf shows who changed, paused and resumed a job, and the newest restore if the job is older.
async function changesOf(job, restored) {
  const list = await get(`/changes${query({ job, limit: 20 })}`);
  if (!list.items.length) return empty('No changes');
  const before = restored ? list.items.findIndex((c) => Date.parse(c.at) < Date.parse(restored.at)) : -1;
  if (before >= 0) list.items.splice(before, 0, { kind: 'restored', at: restored.at, note: h('span', null, 'from the backup of ', at(restored.backup)) });
  return table('Changes, newest first', ['What', 'When', 'By', 'Note'], list.items.map((c) => [
    { restored: 'restored', 'job.put': `version ${c.version}`, 'job.deleted': 'deleted', 'job.paused': 'paused', 'job.resumed': 'resumed' }[c.kind],
    when(c.at), c.actor || h('span', { class: 'faint' }, '–'), c.note || h('span', { class: 'faint' }, '–')]));
}

function definition(job, cluster) {
  const d = job.definition; const st = job.state;
  const policy = (name, value) => value !== undefined && [name, String(value)];
  const pairs = (m) => h('span', { class: 'labels' }, Object.entries(m).map(([k, v]) => h('span', { class: 'label' }, `${k}=${v}`)));
  return facts([
    ['Schedule', d.schedule ? [h('div', null, job.schedule_in_words), h('code', null, d.schedule)] : st.schedules ? 'by group' : d.follow ? 'after other jobs' : 'only when triggered'],
    d.follow && ['Follows', [d.follow.job ? jobLink(d.follow.job) : ['all jobs with ', pairs(d.follow.labels)], ` (${{ failure: 'after failures', any: 'after any end' }[d.follow.on] || 'after successes'}${d.follow.each ? ', one by one' : ''})`]],
    d.handler ? ['Handler', h('code', null, d.handler)] : ['Webhook', h('code', { class: 'clip' }, `${d.webhook.method || 'POST'} ${d.webhook.url || d.webhook.secret_url}`)],
    st.kind && counted(cluster) && ['Graphs and backlog', kindLink(st.kind)],
    d.labels && ['Labels', pairs(d.labels)],
    d.payload && ['Payload', h('pre', null, d.payload.length > 2000 ? `${d.payload.slice(0, 2000)}…` : d.payload)],
    d.payload_base64 && ['Payload', 'binary data'],
    ['Overlap', (d.overlap || 'skip, but late runs wait').replace('_', ' ')], ['Misfire', d.misfire || 'latest'], ['Delivery', (d.delivery || 'at_least_once').replaceAll('_', ' ')],
    ['Retry', d.retry?.max_attempts > 1 ? `up to ${d.retry.max_attempts} attempts${d.retry.initial ? `, first after ${d.retry.initial}` : ''}` : 'none'],
    policy('Timeout', d.timeout), policy('Expires after', d.expires), policy('Start deadline', d.start_deadline), policy('Priority', d.priority), policy('Max runs', d.max_runs),
    d.batch && ['Batch', `up to ${plural(d.batch.size, 'item')}${d.batch.by_group ? ' of one group' : ''} in a call, which fills for at most ${d.batch.wait}; the limits count calls`],
    d.parallel && ['Parallel', `at most ${plural(d.parallel, d.batch ? 'call' : 'attempt')} at once on each node; triggers without a group run side by side, oldest first`],
    d.concurrency && ['Concurrency', concurrency(d.concurrency)],
    d.placement && ['Placement', [d.placement.every_node && 'every node ', d.placement.sticky && 'preferably where it ran last ', d.placement.labels && pairs(d.placement.labels)]],
    policy('Must succeed within', d.succeed_within),
    d.pause_on_failure && ['After a failure', 'pause'],
    d.pause_after_failures && [`After ${d.pause_after_failures} failures in a row`, 'pause'],
    d.pause_group_on_failure && ['After a failure in a group', 'pause the group'],
    d.run_at_start && ['At each start', 'run'],
    d.run_on_full_disk && ['On a full disk', 'run'],
    ['Version', [String(job.version), st.actor && ` by ${st.actor}`, ', ', when(st.updated_at, false)]],
    st.paused && ['Paused', [at(st.paused_at), st.paused_by && ` by ${st.paused_by}`, st.pause_note && `: ${st.pause_note}`, st.holds_all && '; holds all executions', st.paused_until && ['; resumes ', when(st.paused_until)]]],
    st.skip_due && ['Skips the run at', when(st.skip_due)],
    ['Last success', when(st.last_success)],
    st.last_error && ['Last error', h('span', { class: 'wrong' }, st.last_error)],
    st.succeed_by && [st.overdue ? 'Overdue since' : 'Must succeed by', when(st.succeed_by)],
  ]);
}
