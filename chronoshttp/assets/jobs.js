// All jobs, with their state and what is due next.

import { chip, empty, h, jobLink, plural, setNow, swap, table, when } from './dom.js';
import { get, may, most, query } from './api.js';
import { restoreNotice } from './restored.js';
import { actOnAll, jobButtons } from './actions.js';
import { jobState, nextOf, whenText } from './status.js';
import { newJobLink } from './job_actions.js';
import { searchBox } from './search.js';

// views are the states by which the list can be filtered, with the parameter of the API,
// the name, the count in a summary, and the test of a job.
const views = [
  ['', 'All', 'total', () => true], ['failing', 'Failing', 'failing', () => true], ['overdue', 'Overdue', 'overdue', (st) => st.overdue],
  ['unfinished', 'Unfinished', 'active', (st) => st.unfinished + st.buffered > 0], ['paused', 'Paused', 'paused', (st) => st.paused],
];

// readJobs reads the jobs of a view, failing ones first. The summary has the failing ones,
// so that of the others no more is read than is shown.
async function readJobs(view, filter, limit) {
  const [param, , count, fits] = view;
  const summary = await get(`/jobs:summary${query({ ...filter, limit: Math.min(limit, 1000) })}`);
  const wanted = { ...filter, ...(param && { [param]: 'true' }) };
  const items = summary.failing <= summary.items.length ? summary.items.filter((job) => fits(job.state))
    : (await most('/jobs', { ...wanted, failing: 'true' }, limit)).items;
  if (param !== 'failing' && items.length < limit) items.push(...(await most('/jobs', { ...wanted, failing: 'false' }, limit - items.length)).items);
  return { items: items.slice(0, limit), total: Math.max(summary[count], items.length), summary };
}

export function jobsPage() {
  const pageSize = 100;
  let shown = pageSize; let view = views[0]; let turn = 0;
  const error = h('div');
  const tiles = h('div', { class: 'tiles' }); const restored = h('div');
  const list = h('div', { id: 'list' });
  const fail = (e) => swap(error, h('p', { class: 'notice bad', role: 'alert' }, e.detail || e.message));
  const again = () => update().catch(fail);
  const change = () => { shown = pageSize; again(); };
  const search = searchBox(change);
  const label = h('input', { id: 'label', placeholder: 'env=prod, !old', title: 'As a selector in Kubernetes: env!=prod, team in (a,b), !old', autocomplete: 'off', size: '16', on: { change } });
  const found = h('span', { class: 'faint', role: 'status', id: 'found' });
  const choose = (v) => () => { view = v; mark(); change(); };
  const tabs = views.map((v) => h('button', { type: 'button', 'data-view': v[0] || 'all', on: { click: choose(v) } }, v[1], ' ', h('span', { class: 'count' })));
  const mark = () => tabs.forEach((tab, i) => tab.setAttribute('aria-pressed', views[i] === view));
  mark();
  const selection = selectionBar(again);

  async function update() {
    const mine = ++turn;
    const q = search.text();
    const [jobs, status] = await Promise.all([readJobs(view, { q, labels: label.value.trim() }, shown), get('/cluster'), search.update()]);
    if (mine !== turn) return; // the filter has changed since
    setNow(status.now);
    swap(error);
    swap(restored, restoreNotice(status.restored));
    swap(tiles, overview(status));
    tabs.forEach((tab, i) => { tab.lastChild.textContent = jobs.summary[views[i][2]].toLocaleString('en'); });
    const more = jobs.items.length < jobs.total;
    found.textContent = more ? `${jobs.items.length.toLocaleString('en')} of ${plural(jobs.total, 'job')}` : plural(jobs.total, 'job');
    selection.show(jobs.items.map((job) => job.id));
    if (!jobs.items.length) {
      const filtered = q || view[0] || label.value;
      swap(list, filtered ? empty('No matching jobs', 'Change or clear the filter above.')
        : empty('There are no jobs yet', 'A program declares its jobs with Scheduler.Put; PUT api/v1/jobs/ID does the same.'));
      return;
    }
    swap(list, table('Jobs', ['Job', 'Schedule', 'State', 'Next due', 'Last run', { name: 'Actions', hidden: true, class: 'end' }],
      jobs.items.map((job) => row(job, status, again, selection))),
    more && h('p', { class: 'more' }, h('button', { type: 'button', 'data-key': 'more', on: { click: () => { shown += pageSize; again(); } } }, 'Show more')));
  }

  return {
    title: 'Jobs', error, update, leave: search.stop,
    node: h('div', null, h('div', { class: 'head' }, h('h1', null, 'Jobs'), newJobLink()), error, restored, tiles,
      h('form', { class: 'filter', role: 'search', on: { submit: (e) => e.preventDefault() } },
        h('div', { class: 'views', role: 'group', 'aria-label': 'State' }, tabs),
        h('label', { for: 'search' }, 'Search', search.field), h('label', { for: 'label' }, 'Labels', label), found),
      search.results, selection.node, list),
  };
}

// selectionBar keeps which of the shown jobs are selected, and acts on all of them.
function selectionBar(after) {
  const selected = new Set(); let shown = [];
  const actions = [['trigger', 'Trigger'], ['pause', 'Pause'], ['resume', 'Resume']].filter(([action]) => may(action));
  const all = h('input', { type: 'checkbox', id: 'select-all', on: { change: () => { selected.clear(); if (all.checked) shown.forEach((id) => selected.add(id)); tick(); mark(); } } });
  const count = h('span', { role: 'status' });
  const act = (action) => async () => { if (await actOnAll(action, [...selected])) selected.clear(); after(); };
  const buttons = h('span', { class: 'buttons' }, actions.map(([action, text]) => h('button', { type: 'button', 'aria-label': `${text} selected jobs`, on: { click: act(action) } }, text)));
  const node = h('div', { class: 'selection', hidden: true }, h('label', { for: 'select-all' }, all, 'Select all'), count, buttons);

  // tick makes the boxes of the list show what is selected.
  function tick() { for (const box of document.querySelectorAll('#list input[type=checkbox]')) box.checked = selected.has(box.value); }
  function mark() {
    all.checked = selected.size > 0 && selected.size === shown.length;
    all.indeterminate = selected.size > 0 && !all.checked;
    count.textContent = selected.size ? `${selected.size} selected` : '';
    buttons.hidden = !selected.size;
    node.classList.toggle('some', selected.size > 0);
  }
  return {
    node,
    show(ids) { // nothing stays selected that cannot be seen
      shown = ids;
      const seen = new Set(ids);
      for (const id of selected) if (!seen.has(id)) selected.delete(id);
      node.hidden = !actions.length || !ids.length;
      mark();
    },
    box: (id) => actions.length > 0 && h('input', {
      type: 'checkbox', value: id, checked: selected.has(id), 'aria-label': `Select ${id}`, 'data-key': `select ${id}`,
      on: { change: (e) => { if (e.target.checked) selected.add(id); else selected.delete(id); mark(); } },
    }),
  };
}

function row(job, cluster, after, selection) {
  const d = job.definition; const st = job.state; const next = nextOf(job);
  const trouble = cluster.trouble?.[job.id]; const error = st.unrepaired_error || st.last_error;
  return [
    h('div', { class: 'jobcell' }, h('div', { class: 'jobname' }, selection.box(job.id), jobLink(job.id)), d.description && h('div', { class: 'faint' }, d.description),
      d.labels && h('div', { class: 'labels' }, Object.entries(d.labels).map(([k, v]) => h('span', { class: 'label' }, `${k}=${v}`)))),
    h('div', { class: 'words' }, h('span', { class: !d.schedule && 'faint' }, whenText(job)), d.schedule && h('div', { class: 'faint mono' }, d.schedule)),
    [jobState(job, cluster), error && h('div', { class: 'wrong short', title: error }, error), trouble && h('div', { class: 'wrong' }, trouble), st.paused && st.pause_note && h('div', { class: 'faint short', title: st.pause_note }, st.pause_note)],
    [when(next.at), next.note && h('div', { class: 'faint note' }, next.note)],
    st.last_status ? h('div', null, h('div', null, chip(st.last_status)), when(st.last_end, false)) : h('span', { class: 'faint never' }, 'no result yet'),
    jobButtons(job, after),
  ];
}

function tile(name, value, more, kind) {
  return h('div', { class: `tile ${kind || ''}` }, h('div', { class: 'name' }, name), h('div', { class: 'value' }, value), more && h('div', { class: 'faint' }, more));
}

const warningNames = { other_cluster: 'two clusters', unreachable: 'blocked port', no_spare_voter: 'no spare voter', not_purged: 'erased data is left' };

export function overview(st) {
  const active = st.clustered ? st.members.reduce((n, m) => n + m.attempts, 0) : st.attempts;
  const waiting = st.waiting.reduce((n, w) => n + w.count, 0);
  const nobody = st.waiting.some((w) => w.nobody);
  const trouble = Object.keys(st.trouble || {}).length;
  return [
    tile('Due next', when(st.next_due), null),
    tile('Running', String(active), st.clustered ? `on ${plural(st.members.filter((m) => m.capacity > 0 && !m.expired && !m.removed).length, 'node')}` : `on ${st.node}`),
    tile('Waiting for capacity', String(waiting), nobody ? 'no node can run some of them' : null, nobody ? 'warn' : ''),
    tile('Leader', st.clustered ? st.leader || 'none' : st.node, st.clustered ? `term ${st.term}` : 'a single process', st.clustered && !st.leader ? 'bad' : ''),
    ...(st.warnings || []).map((w) => tile('Cluster', warningNames[w.kind], h('a', { href: '#/cluster' }, 'what to do'), 'bad')),
    st.error && tile('Stopped', 'yes', st.error, 'bad'),
    st.disk_full && tile('Disk', 'full', 'writes are refused', 'bad'),
    st.backup && tile('Newest backup', st.backup.newest ? when(st.backup.newest, false) : 'none', st.backup.taken ? 'another scheduler has taken the store; see the log' : st.backup.failing ? 'backups fail; see the log' : st.backup.overdue ? 'newer changes have none' : null,
      st.backup.overdue || st.backup.taken ? 'bad' : st.backup.failing ? 'warn' : ''),
    st.overdue > 0 && tile('Overdue', plural(st.overdue, 'job'), 'no success in time', 'bad'),
    trouble > 0 && tile('Cannot go on', plural(trouble, 'job'), null, 'bad'),
    !st.running && tile('Runs jobs', 'no', `Scheduler.Run does not run on ${st.node}`, 'warn'),
  ].filter(Boolean);
}
