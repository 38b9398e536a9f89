// One kind of work: its graphs, groups, failures, jobs and executions.

import { complainIn, count, empty, executionsHref, h, jobLink, plural, setNow, span, swap, table } from './dom.js';
import { get, query } from './api.js';
import { activityCard } from './activity.js';
import { byJobCard } from './by_job.js';
import { about, findingMark, findingsCard, readFindings } from './findings.js';
import { groupsCard, readGroups } from './groups.js';
import { withPayloads } from './item.js';
import { urgentOfJob } from './job_alarms.js';
import { jobsHref, kindName, trendOf, withGroups } from './kinds.js';
import { ledger } from './ledger.js';
import { ageOf, medianOf, readKinds, takes, whyNotCounted } from './numbers.js';
import { periodPlots } from './period_plots.js';
import { jobState, waitNames, whenText } from './status.js';
import { tile } from './tiles.js';

const rows = 5; // of jobs, and of executions

export function kindPage(name) {
  let turn = 0;
  const error = h('div'); const links = h('p', { class: 'links' }); const tiles = h('div', { class: 'tiles', id: 'state' });
  const jobs = h('section', { class: 'card', id: 'jobs', hidden: true }); const runs = h('section', { class: 'card', id: 'runs' }); const absent = h('div');
  const again = () => update().catch(complainIn(error));
  const attention = findingsCard(); const activity = activityCard(name, again); const groups = groupsCard(name, again); const times = periodPlots();
  const byJob = byJobCard(name, again);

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
    const [graph, lines, findings, newest] = await Promise.all([activity.read(), readGroups(name), readFindings(), get(`/executions${query(withPayloads({ kind: name, limit: rows }))}`)]);
    if (mine !== turn) return; // the period has changed since
    setNow(st.now);
    swap(error); swap(absent);
    body.hidden = false;
    const [kind] = withGroups([found], lines.all);
    attention.show(about(findings, 'kind', name), kinds);
    swap(links, h('a', { href: jobsHref({ kind: name }), 'data-key': 'jobs' }, plural(kind.jobs, 'job')), h('a', { href: executionsHref({ kind: name }), 'data-key': 'executions' }, 'Executions'),
      h('a', { href: executionsHref({ kind: name, stage: 'failed' }), 'data-key': 'failures' }, 'Failures by error'));
    swap(tiles, stateOf(kind));
    activity.show(graph, kind.backlog);
    groups.show(lines);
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

  const body = h('div', { hidden: true }, attention.node, tiles, activity.node, groups.node, times.node, byJob.node, jobs, runs);
  return {
    title: kindName(name), error, update, leave: () => { activity.stop(); times.stop(); byJob.stop(); },
    node: h('div', null, h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumb' }, h('a', { href: '#/' }, 'Overview'), ' / ', h('span', { 'aria-current': 'page' }, kindName(name))),
      h('div', { class: 'head' }, h('h1', null, kindName(name)), links), error, absent, body),
  };
}

const listHead = (title, link) => h('div', { class: 'listhead' }, h('div', null, h('h2', null, title)), h('div', { class: 'links' }, link));

function stateOf(kind) {
  const earlier = medianOf(kind.last_week);
  const causes = Object.entries(kind.waiting).filter(([what, n]) => n > 0 && what !== 'batch').sort(([, a], [, b]) => b - a).map(([what, n]) => h('div', null, `${plural(n, 'waits', 'wait')} for ${waitNames[what] || what}`));
  return [
    tile('Backlog', count(kind.backlog), causes),
    tile('Oldest', kind.backlog ? span(ageOf(kind)) : '–', kind.backlog > 0 && trendOf(kind).text),
    tile('Running', count(kind.running), kind.retrying > 0 && `${plural(kind.retrying, 'waits', 'wait')} for a retry`),
    tile('Booked for later', count(kind.booked), [kind.waiting.batch > 0 && h('div', null, `${plural(kind.waiting.batch, 'waits', 'wait')} for a batch to fill`), kind.sleeping > 0 && plural(kind.sleeping, 'sleeps', 'sleep')]),
    tile('Takes, median', takes(kind) ?? '–', earlier && `${earlier} last week`),
  ];
}
