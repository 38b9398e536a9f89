// The first page: is all well?

import { complainIn, count, empty, executionsHref, h, now, plural, setNow, swap, when } from './dom.js';
import { get, query } from './api.js';
import { activityCard } from './activity.js';
import { about, findingsCard, readFindings, verdictOf } from './findings.js';
import { groupsHref, groupsTable, readGroups } from './groups.js';
import { heldCard, readHolds, withHolds } from './held.js';
import { newJobLink } from './job_actions.js';
import { byUrgency, hasTrend, kindsTable, withGroups } from './kinds.js';
import { failedAttempts, ifCounted, sum, whyNotCounted } from './numbers.js';
import { withPostponed } from './postponed.js';
import { readScheduled, scheduledTable } from './scheduled.js';
import { followSearch, searchable } from './search.js';

const kindsAtFirst = 6; const scheduledAtFirst = 12; const scheduledAtMost = 100;

export function overviewPage() {
  let allKinds = false; let allScheduled = false; let turn = 0;
  const error = h('div'); const verdict = h('h1', null, 'Overview'); const facts = h('p', { class: 'faint' });
  const kept = h('section', { class: 'card', id: 'kept', hidden: true }); const work = h('section', { class: 'card flush', id: 'kinds', 'aria-label': 'Handlers', hidden: true });
  const timetable = h('section', { class: 'card flush', id: 'scheduled', 'aria-label': 'Scheduled jobs', hidden: true });
  const again = () => update().catch(complainIn(error));
  const attention = findingsCard(); const held = heldCard(); const activity = activityCard(undefined, again);
  activity.node.hidden = true;

  async function read(found) {
    const status = get('/cluster');
    const numbers = status.then(async (st) => await ifCounted(st, () => Promise.all([get('/kinds').then(({ items }) => withPostponed(items)), activity.read()])) || [[], null, await readKept()]);
    const scheduled = Promise.all([found, numbers]).then(([findings, [kinds]]) => readScheduled(findings, kinds, allScheduled ? scheduledAtMost : scheduledAtFirst));
    return Promise.all([found, status, readGroups(), readHolds(), scheduled, numbers]);
  }

  async function update() {
    const mine = ++turn; const found = readFindings();
    const [findings, st, groups, holds, scheduled, [items, graph, history]] = await read(found).catch(async (e) => {
      judge(await found.catch(() => null)); // a finding may say why the rest cannot be read
      throw e;
    });
    if (mine !== turn) return; // the period has changed since
    setNow(st.now);
    swap(error);
    const kinds = byUrgency(withGroups(withHolds(items, holds), groups.all), findings);
    judge(findings, st, kinds);
    held.show(holds);
    swap(facts, factsOf(st, graph && kinds).flatMap((fact, i) => [i > 0 && ' · ', h('span', { class: 'nowrap' }, fact)]));
    drawScheduled(scheduled, findings, kinds);
    activity.node.hidden = !graph || !kinds.length; kept.hidden = Boolean(graph); work.hidden = !graph && !groups.largest.length;
    if (!graph) {
      swap(kept, keptCounts(history, st));
      swap(work, groupsTable(groups.largest, again), h('p', { class: 'foot' }, h('a', { href: groupsHref({}) }, 'All groups that wait')));
    } else if (kinds.length) {
      activity.show(graph, kinds);
      drawKinds(kinds.filter((k) => needsRow(k, scheduled, findings)), findings);
    } else {
      swap(work, empty('There are no jobs yet', 'A program declares its jobs with Scheduler.Put; PUT api/v1/jobs/ID does the same.'), h('p', { class: 'foot first' }, newJobLink()));
    }
  }

  function judge(findings, st, kinds) {
    const [tone, text] = verdictOf(findings, st);
    verdict.className = `verdict ${tone}`;
    swap(verdict, text);
    attention.show(findings ?? [], kinds);
  }

  // drawKinds never folds a kind with a finding. One finding may stand for several kinds, so those with a backlog or failures stay, too.
  function drawKinds(kinds, findings) {
    const first = kinds.filter((k, i) => i < kindsAtFirst || about(findings, 'kind', k.name).length > 0 || hasTrend(k) || failedAttempts(k.last_minutes) > 0);
    work.hidden = !kinds.length;
    swap(work, kindsTable(allKinds ? kinds : first, findings),
      kinds.length > first.length && foldButton('kinds', allKinds, `Show ${kinds.length - first.length} more`, () => { allKinds = !allKinds; drawKinds(kinds, findings); }));
  }

  function drawScheduled({ items, kinds }, findings, counted) {
    const total = sum(Object.values(kinds), Number);
    timetable.hidden = !total;
    swap(timetable, scheduledTable(items, findings, counted),
      (allScheduled || total > items.length) && foldButton('scheduled', allScheduled, `Show ${total > scheduledAtMost ? `${scheduledAtMost} of` : 'all'} ${count(total)} scheduled jobs`, () => { allScheduled = !allScheduled; again(); }));
  }

  const search = h('input', { type: 'search', id: 'find', placeholder: `Find a ${searchable()}`, 'aria-label': `Find a ${searchable()}`, autocomplete: 'off' });
  return {
    title: 'Overview', error, update, leave: activity.stop, doubt: () => verdict.matches('.good, .listed') && judge(null),
    node: h('div', { class: 'overview' },
      h('div', { class: 'head' }, h('div', null, verdict, facts),
        h('form', { role: 'search', on: { submit: (e) => { e.preventDefault(); followSearch(search); } } }, search)),
      error, h('div', { class: 'pair' }, attention.node, activity.node, kept), held.node, work, timetable),
  };
}

const foldButton = (what, open, label, click) => h('p', { class: 'foot' },
  h('button', { type: 'button', class: 'plain', 'data-key': `more ${what}`, 'aria-expanded': String(open), on: { click } }, open ? 'Show fewer' : label));

// needsRow reports whether a kind has more to say than the rows of its scheduled jobs.
function needsRow(kind, scheduled, findings) {
  const rows = scheduled.items.filter((job) => job.kind === kind.name);
  if (rows.length === kind.jobs && rows.some((job) => job.schedules > 0)) return false; // such a row has the backlog and the findings of its kind
  const hasItems = kind.backlog + kind.held + kind.retrying + (kind.postponed ?? 0) + kind.sleeping + kind.booked > kind.jobs;
  const hasOwnFinding = about(findings, 'kind', kind.name).some((f) => f.code === 'slower' || !rows.some((job) => job.id === f.subject.job));
  return scheduled.kinds[kind.name] !== kind.jobs || hasItems || kind.last_hour.retried > 0 || hasOwnFinding;
}

// factsOf lists what there is, whether or not all is well.
function factsOf(st, kinds) {
  const members = st.members.filter((m) => !m.removed); const up = members.filter((m) => !m.expired).length;
  return [
    h('a', { href: '#/jobs', 'data-key': 'jobs' }, kinds ? plural(sum(kinds, (k) => k.jobs), 'job') : 'Jobs'),
    kinds?.length > 0 && h('a', { href: '#/kinds', 'data-key': 'kinds' }, plural(kinds.length, 'handler')),
    kinds && `${count(sum(kinds, (k) => k.running))} running`,
    h('a', { href: '#/cluster', 'data-key': 'nodes' }, st.stale ? `${plural(members.length, 'node')}, state unknown` : st.clustered ? `${up} of ${plural(members.length, 'node')} up` : 'a single process'),
    st.backup?.newest && ['backup ', when(st.backup.newest, false)],
  ].filter(Boolean);
}

const readKept = () => get(`/executions:counts${query({ ended_from: new Date(now() - 86_400_000).toISOString(), up_to: 1000 })}`);

// keptCounts shows counts from the history. They replace the graph if the server does not count kinds of work.
function keptCounts(counts, st) {
  const figure = (stage, name, ended) => h('a', { class: 'figure', href: executionsHref({ stage, ended }), 'data-key': `kept ${stage}` },
    h('span', { class: 'value num' }, `${count(counts[stage].count)}${counts[stage].count_is_floor ? '+' : ''}`), h('span', { class: 'name' }, name));
  return [h('h2', null, 'Executions'),
    h('div', { class: 'figures' }, figure('running', 'running'), figure('waiting', 'waiting, also for later'), figure('retrying', 'retrying'), figure('succeeded', 'successful executions of 24 h', '24h'), figure('failed', 'failed executions of 24 h', '24h')),
    h('p', { class: 'faint remark' }, whyNotCounted(st), ' So these numbers count what the history has kept.')];
}
