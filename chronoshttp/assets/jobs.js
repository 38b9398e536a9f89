// All jobs, with their state and what is due next. A kind that has many of them is one row.

import { chip, complainIn, count, empty, executionsHref, h, jobLink, plural, setNow, setText, swap, table, when } from './dom.js';
import { pageParams, setPageParams } from './address.js';
import { get, may, most, query } from './api.js';
import { restoreNotice } from './restored.js';
import { jobButtons } from './actions.js';
import { actOnAll } from './several_jobs.js';
import { ownerLabel } from './definition.js';
import { about, findingMark, findingsOfPage, isAlarm } from './findings.js';
import { urgentOfJob } from './job_alarms.js';
import { jobState, nextOf, whenText } from './status.js';
import { newJobLink } from './job_actions.js';
import { byUrgency, jobsHref, kindLink, kindName } from './kinds.js';
import { failed, readKinds, succeeded, sum } from './numbers.js';
import { searchBox } from './search.js';
import { holdsIn, withHolds } from './held.js';
import { statusTiles } from './tiles.js';

// views are the states by which the list can be filtered, with the parameter of the API,
// the name, the count in a summary, and the test of a job.
const views = [
  ['', 'All', 'total', () => true], ['failing', 'Failing', 'failing', () => true], ['overdue', 'Overdue', 'overdue', (st) => st.overdue],
  ['unfinished', 'Unfinished', 'active', (st) => st.unfinished + st.buffered > 0], ['paused', 'Paused', 'paused', (st) => st.paused],
];

const fold = 20; // a kind with more jobs than this is folded
const countBound = 2000; // where the count of a filter's jobs stops

// failingFirst reads jobs, and puts the failing jobs first. failing has all failing jobs, if the caller knows them.
async function failingFirst(filter, limit, failing) {
  const items = failing || (await most('/jobs', { ...filter, failing: 'true' }, limit)).items;
  if (filter.failing || items.length >= limit) return items.slice(0, limit);
  return [...items, ...(await most('/jobs', { ...filter, failing: 'false' }, limit - items.length)).items];
}

// readJobs reads the jobs of a view. Without a filter, it folds the large kinds. For one kind, there is no summary,
// because that would read all of its jobs.
async function readJobs([param, , name, fits], filter, limit, status) {
  const wanted = { ...filter, ...(param && { [param]: 'true' }) };
  const narrowed = filter.q || filter.labels;
  const kinds = (!narrowed && (filter.kind || !param) && await readKinds(status)) || [];
  if (filter.kind && !narrowed) {
    const total = kinds.find((k) => k.name === filter.kind)?.jobs; const items = await failingFirst(wanted, limit + 1);
    return { items: items.slice(0, limit), more: items.length > limit, total: param ? undefined : total, summary: { total }, folded: [] };
  }
  const folded = kinds.filter((k) => k.jobs > fold);
  const summary = await get(`/jobs:summary${query({ ...filter, up_to: countBound, limit: folded.length ? 1 : Math.min(limit, 1000) })}`);
  const failing = !folded.length && !summary.count_is_floor && summary.failing <= summary.items.length && summary.items.filter((job) => fits(job.state));
  const items = await failingFirst({ ...wanted, fold: folded.length ? fold : undefined }, limit, failing);
  if (summary.count_is_floor) return { items, more: items.length === limit, summary, folded };
  const total = Math.max(summary[name], items.length);
  return { items, more: items.length === limit && limit < total - sum(folded, (k) => k.jobs), total, summary, folded };
}

export function jobsPage() {
  const pageSize = 100;
  const kind = pageParams().get('kind');
  let shown = pageSize; let view = views.find(([param]) => param === pageParams().get('view')) || views[0]; let turn = 0;
  const error = h('div');
  const tiles = h('div', { class: 'tiles' }); const restored = h('div');
  const list = h('div', { id: 'list' }); const folds = h('section', { class: 'card flush folded', id: 'folded', 'aria-label': 'Handlers with many jobs', hidden: true });
  const again = () => update().catch(complainIn(error));
  const change = () => { shown = pageSize; again(); };
  const search = searchBox(change);
  const label = h('input', { id: 'label', placeholder: 'env=prod, !old', title: 'As a selector in Kubernetes: env!=prod, team in (a,b), !old', autocomplete: 'off', size: '16', on: { change } });
  const found = h('span', { class: 'faint', role: 'status', id: 'found' });
  const choose = (v) => () => {
    view = v;
    setPageParams({ view: v[0] });
    mark();
    change();
  };
  const tabs = views.map((v) => h('button', { type: 'button', 'data-view': v[0] || 'all', on: { click: choose(v) } }, v[1], ' ', h('span', { class: 'count' })));
  const mark = () => tabs.forEach((tab, i) => tab.setAttribute('aria-pressed', views[i] === view));
  mark();
  const selection = selectionBar(again); const withFindings = findingsOfPage();

  async function update() {
    const mine = ++turn;
    const q = search.text();
    const cluster = get('/cluster');
    const read = Promise.all([cluster.then((st) => readJobs(view, { q, kind, labels: label.value.trim() }, shown, st)), cluster, cluster.then(holdsIn), search.update()]);
    await withFindings(read, ([jobs, status, holds], findings) => {
      if (mine === turn) draw(jobs, status, holds, findings); // or the filter has changed since
    });
  }

  function draw(jobs, status, holds, findings) {
    setNow(status.now);
    swap(error);
    swap(restored, restoreNotice(status.restored, findings));
    swap(tiles, statusTiles(status, holds, findings));
    tabs.forEach((tab, i) => { setText(tab.lastChild, countOf(jobs.summary, views[i][2])); });
    const { more } = jobs;
    swap(found, !more ? plural(jobs.total ?? jobs.items.length, 'job') : jobs.total ? `${count(jobs.items.length)} of ${plural(jobs.total, 'job')}` : `the first ${plural(jobs.items.length, 'job')}`);
    folds.hidden = !jobs.folded.length;
    swap(folds, !folds.hidden && foldedTable(withHolds(jobs.folded, holds), findings));
    selection.show(jobs.items);
    if (!jobs.items.length && (jobs.folded.length || search.hasMatches())) { swap(list); return; }
    if (!jobs.items.length) {
      const filtered = search.text() || kind || view[0] || label.value;
      swap(list, filtered ? empty('No matching jobs', 'Change or clear the filter above.')
        : empty('There are no jobs yet', 'A program declares its jobs with Scheduler.Put; PUT api/v1/jobs/ID does the same.'));
      return;
    }
    const rows = jobs.items.map((job) => ({ job, urgent: urgentOfJob(job, findings, status) })).sort((a, b) => b.urgent.some(isAlarm) - a.urgent.some(isAlarm));
    swap(list, table('Jobs', ['Job', 'Schedule', 'State', 'Next due', 'Last run', { name: 'Actions', hidden: true, class: 'end' }],
      rows.map(({ job, urgent }) => row(job, urgent, status, again, selection))),
    more && h('p', { class: 'more' }, h('button', { type: 'button', 'data-key': 'more', on: { click: () => { shown += pageSize; again(); } } }, 'Show more')));
  }

  return {
    title: 'Jobs', error, update, leave: search.stop,
    node: h('div', { class: 'listpage' }, h('div', { class: 'head' }, h('h1', null, 'Jobs', kind && [' of ', kindLink(kind)]), newJobLink()), error, restored, tiles,
      h('form', { class: 'filter', role: 'search', on: { submit: (e) => e.preventDefault() } },
        h('div', { class: 'views', role: 'group', 'aria-label': 'State' }, tabs),
        h('label', { for: 'search' }, 'Search', search.field), h('label', { for: 'label' }, 'Labels', label), found),
      search.results, folds, selection.node, list),
  };
}

// countOf is one number of a summary, with a plus if there may be more.
function countOf(summary, name) {
  if (summary[name] === undefined) return '';
  return count(summary[name]) + (summary.count_is_floor || (name === 'failing' && summary.failures_cut) ? '+' : '');
}

const right = (name) => ({ name, class: 'right' });
const figure = (n) => h('span', { class: n ? 'num' : 'faint' }, n ? count(n) : '–');

const foldedTable = (kinds, findings) => table('Handlers with many jobs', ['Handler', right('Backlog'), right('Succeeded in 24 h'), right('Failed in 24 h'), { name: 'Jobs', class: 'end' }], byUrgency(kinds, findings).map((k) => [
  [kindLink(k.name), ' ', findingMark(about(findings, 'kind', k.name))], figure(k.backlog), figure(succeeded(k.last_day)),
  failed(k.last_day) > 0 ? h('a', { href: executionsHref({ kind: k.name, stage: 'failed', ended: '24h' }), class: 'num wrong', 'data-key': `failures ${k.name}` }, count(failed(k.last_day))) : figure(0),
  h('a', { href: jobsHref({ kind: k.name }), 'aria-label': `Show the ${plural(k.jobs, 'job')} of ${kindName(k.name)}`, 'data-key': `unfold ${k.name}` }, `Show ${plural(k.jobs, 'job')}`)]));

// selectionBar keeps which of the shown jobs are selected, and acts on all of them.
function selectionBar(after) {
  const selected = new Set(); let shown = [];
  const actions = [['trigger', 'Run now'], ['pause', 'Pause'], ['resume', 'Resume']].filter(([action]) => may(action));
  const all = h('input', { type: 'checkbox', id: 'select-all', on: { change: () => { selected.clear(); if (all.checked) shown.forEach((job) => selected.add(job.id)); tick(); mark(); } } });
  const count = h('span', { role: 'status' });
  const act = (action) => async () => { if (await actOnAll(action, shown.filter((job) => selected.has(job.id)))) selected.clear(); after(); };
  const buttons = h('span', { class: 'buttons' }, actions.map(([action, text]) => h('button', { type: 'button', 'aria-label': `${text} selected jobs`, on: { click: act(action) } }, text)));
  const node = h('div', { class: 'selection', hidden: true }, h('label', { for: 'select-all' }, all, 'Select all'), count, buttons);

  // tick makes the boxes of the list show what is selected.
  function tick() { for (const box of document.querySelectorAll('#list input[type=checkbox]')) box.checked = selected.has(box.value); }
  function mark() {
    all.checked = selected.size > 0 && selected.size === shown.length;
    all.indeterminate = selected.size > 0 && !all.checked;
    setText(count, selected.size ? `${selected.size} selected` : '');
    buttons.hidden = !selected.size;
    node.classList.toggle('some', selected.size > 0);
  }
  return {
    node,
    show(jobs) { // nothing stays selected that cannot be seen
      shown = jobs;
      const seen = new Set(jobs.map((job) => job.id));
      for (const id of selected) if (!seen.has(id)) selected.delete(id);
      node.hidden = !actions.length || !jobs.length;
      mark();
    },
    box: (id) => actions.length > 0 && h('input', {
      type: 'checkbox', value: id, checked: selected.has(id), 'aria-label': `Select ${id}`, 'data-key': `select ${id}`,
      on: { change: (e) => { if (e.target.checked) selected.add(id); else selected.delete(id); mark(); } },
    }),
  };
}

function row(job, urgent, cluster, after, selection) {
  const d = job.definition; const st = job.state; const next = nextOf(job);
  const labels = Object.entries(d.labels ?? {}).filter(([k, v]) => k !== ownerLabel || v !== 'program'); // the default owner says nothing
  const trouble = cluster.trouble?.[job.id]; const error = st.unrepaired_error || st.last_error;
  return [
    h('div', { class: 'jobcell' }, h('div', { class: 'jobname' }, selection.box(job.id), jobLink(job.id)), d.description && h('div', { class: 'faint' }, d.description),
      labels.length > 0 && h('div', { class: 'labels' }, labels.map(([k, v]) => h('span', { class: 'label' }, `${k}=${v}`)))),
    h('div', { class: 'words' }, h('span', { class: !d.schedule && !job.state.schedules && 'faint' }, whenText(job)), d.schedule && h('div', { class: 'faint mono' }, d.schedule)),
    [jobState(job, cluster, findingMark(urgent)), error && h('div', { class: 'wrong short', title: error }, error), trouble && h('div', { class: 'wrong' }, trouble), st.paused && st.pause_note && h('div', { class: 'faint short', title: st.pause_note }, st.pause_note)],
    [!next.at && st.schedules > 0 && !st.paused ? h('span', { class: 'faint' }, 'per group') : when(next.at), next.note && h('div', { class: 'faint note' }, next.note)],
    st.last_status ? h('div', null, h('div', null, chip(st.last_status)), when(st.last_end)) : h('span', { class: 'faint never' }, 'no result yet'),
    jobButtons(job, after),
  ];
}
