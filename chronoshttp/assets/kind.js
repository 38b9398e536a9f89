// One kind of work: its graphs, groups, failures, jobs and executions.

import { complainIn, count, empty, executionsHref, h, jobLink, plural, setNow, span, swap, table } from './dom.js';
import { get, query } from './api.js';
import { activityCard } from './activity.js';
import { byJobCard } from './by_job.js';
import { about, findingMark, findingsCard, readFindings } from './findings.js';
import { groupsCard, readGroups } from './groups.js';
import { heldCard, readHolds, withHolds } from './held.js';
import { withPayloads } from './item.js';
import { urgentOfJob } from './job_alarms.js';
import { isMostlyHeld, jobsHref, kindName, trendOf, withGroups } from './kinds.js';
import { ledger } from './ledger.js';
import { ageOf, medianOf, readKinds, takes, whyNotCounted } from './numbers.js';
import { periodPlots } from './period_plots.js';
import { withPostponed } from './postponed.js';
import { jobState, waitNames, whenText } from './status.js';
import { tile } from './tiles.js';

const rows = 5; // of jobs, and of executions

export function kindPage(name) {
  let turn = 0;
  const error = h('div'); const links = h('p', { class: 'links' }); const tiles = h('div', { class: 'tiles', id: 'state' });
  const jobs = h('section', { class: 'card', id: 'jobs', hidden: true }); const runs = h('section', { class: 'card', id: 'runs' }); const absent = h('div');
  const again = () => update().catch(complainIn(error));
  const attention = findingsCard(); const activity = activityCard(name, again); const groups = groupsCard(name, again); const times = periodPlots();
  const byJob = byJobCard(name, again); const held = heldCard();

  async function update() {
    const mine = ++turn;
    const st = await get('/cluster');
    const kinds = await readKinds(st); const found = kinds?.find((k) => k.name === name);
    if (!found) {
      body.hidden = true;
      swap(absent, kinds ? empty('There is no such handler', 'No job has it, and it has done nothing for a week.')
        : h('p', { class: 'notice' }, whyNotCounted(st), ' ', h('a', { href: '#/' }, 'See the overview')));
      return;
    }
    const [graph, waiting, holds, counted, findings, newest] = await Promise.all([activity.read(), readGroups(name), readHolds(name), withPostponed([found]), readFindings(),
      get(`/executions${query(withPayloads({ kind: name, limit: rows }))}`)]);
    if (mine !== turn) return; // the period has changed since
    setNow(st.now);
    swap(error); swap(absent);
    body.hidden = false;
    const [kind] = withGroups(withHolds(counted, holds), waiting.all);
    held.show(holds);
    attention.show(about(findings, 'kind', name), kinds);
    swap(links, h('a', { href: jobsHref({ kind: name }), 'data-key': 'jobs' }, plural(kind.jobs, 'job')), h('a', { href: executionsHref({ kind: name }), 'data-key': 'executions' }, 'Executions'),
      h('a', { href: executionsHref({ kind: name, stage: 'failed' }), 'data-key': 'failures' }, 'Failures by error'));
    swap(tiles, stateOf(kind));
    activity.show(graph, [kind]);
    groups.show(waiting);
    times.show(graph.items);
    swap(runs, listHead('Newest executions', h('a', { href: executionsHref({ kind: name }), 'data-key': 'all executions' }, 'Search and filter')),
      newest.items.length ? ledger('Executions, newest first', newest.items, { after: again }) : empty('No executions are kept'));
    const someJobs = await get(`/jobs${query({ kind: name, limit: rows })}`); // last, because it is slow after many failures
    jobs.hidden = false;
    swap(jobs, listHead('Jobs', kind.jobs > rows && h('a', { href: jobsHref({ kind: name }), 'data-key': 'all jobs' }, `All ${count(kind.jobs)}`)),
      someJobs.items.length ? table('Jobs, by ID', ['Job', 'Schedule', 'State'], someJobs.items.map((job) => [h('div', { class: 'jobcell' }, jobLink(job.id)), h('div', { class: 'words' }, whenText(job)),
        jobState(job, st, findingMark(urgentOfJob(job, findings, st)))])) : empty('It has no jobs any more'));
    await byJob.update();
  }

  const body = h('div', { hidden: true }, attention.node, held.node, tiles, activity.node, groups.node, times.node, byJob.node, jobs, runs);
  return {
    title: kindName(name), error, update, leave: () => { activity.stop(); times.stop(); byJob.stop(); },
    node: h('div', null, h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumb' }, h('a', { href: '#/' }, 'Overview'), ' / ', h('span', { 'aria-current': 'page' }, kindName(name))),
      h('div', { class: 'head' }, h('h1', null, kindName(name)), links), error, absent, body),
  };
}

const listHead = (title, link) => h('div', { class: 'listhead' }, h('div', null, h('h2', null, title)), h('div', { class: 'links' }, link));

// causesOf says what the backlog waits for. The counts by cause include the held work, most of which waits for a pause or a turn.
function causesOf(kind) {
  const waiting = { ...kind.waiting, batch: 0 }; let { held } = kind;
  for (const what of ['paused', 'instant', 'overlap', 'key', 'room']) {
    const n = Math.min(held, waiting[what] ?? 0);
    waiting[what] -= n; held -= n;
  }
  return Object.entries(waiting).filter(([, n]) => n > 0).sort(([, a], [, b]) => b - a).map(([what, n]) => `${plural(n, 'waits', 'wait')} for ${waitNames[what] || what}`);
}

const lines = (...texts) => texts.filter(Boolean).map((text) => h('div', null, text));

function stateOf(kind) {
  const earlier = medianOf(kind.last_week); const hasAge = kind.backlog > 0 && !isMostlyHeld(kind);
  return [
    tile('Backlog', count(kind.backlog), lines(...causesOf(kind), kind.held > 0 && `${count(kind.held)} more held by a pause`)),
    tile('Oldest', hasAge ? span(ageOf(kind)) : '–', hasAge && trendOf(kind).text),
    tile('Running', count(kind.running), lines(kind.retrying > 0 && `${plural(kind.retrying, 'waits', 'wait')} for a retry`, kind.postponed > 0 && `${count(kind.postponed)} postponed`)),
    tile('Booked for later', count(kind.booked), lines(kind.waiting.batch > 0 && `${plural(kind.waiting.batch, 'waits', 'wait')} for a batch to fill`,
      kind.sleeping > 0 && `${plural(kind.sleeping, 'sleeps, or waits', 'sleep, or wait')} for a signal or children`)),
    tile('Takes, median', takes(kind) ?? '–', earlier && `${earlier} last week`),
  ];
}
