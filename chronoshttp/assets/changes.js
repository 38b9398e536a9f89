// What has changed across jobs, and who did it.

import { complainIn, empty, groupHref, h, jobLink, span, swap, table, when } from './dom.js';
import { pageParams, setPageParams } from './address.js';
import { most } from './api.js';
import { changeText, inAllJobs, isScheduleEdit } from './change_text.js';

const pageSize = 50; const rowBound = 1000;

// views have their name in the address, their label, and their kinds. "each" is the record of each job.
const views = [
  ['', 'All but routine changes', []],
  ['deployments', 'Deployments', ['deployed', 'declared', 'restored', 'recovered']],
  ['jobs', 'Jobs', ['jobs.edited', 'jobs.deleted', 'jobs.paused', 'jobs.resumed', 'jobs.triggered', 'jobs.skipped', 'jobs.unskipped']],
  ['executions', 'Groups and executions', ['group.paused', 'group.resumed', 'group.scheduled', 'group.unscheduled', 'executions.canceled', 'executions.redriven', 'executions.retried', 'executions.dismissed', 'executions.moved', 'executions.signaled', 'backfill.started', 'backfill.canceled', 'erased']],
  ['each', 'Job by job, with routine changes'],
];

const dash = () => h('span', { class: 'faint' }, '–');
const listed = (nodes) => nodes.flatMap((node, i) => (i ? [', ', node] : [node]));

// fromAddress reads the filter, which lives in the address so that it can be sent to a colleague.
function fromAddress() {
  const params = pageParams();
  const until = params.get('until') || '';
  return { view: views.find(([name]) => name === params.get('view'))?.[0] || '', until: Number.isNaN(Date.parse(until)) ? '' : until };
}

export function changesPage() {
  const f = fromAddress();
  let rows = pageSize; let turn = 0;
  const error = h('div'); const list = h('div', { id: 'changelist' });
  const again = () => update().catch(complainIn(error));
  const tabs = views.map(([view, label]) => h('button', { type: 'button', 'data-view': view || 'all', on: { click: () => choose({ view }) } }, label));
  const until = h('input', { type: 'datetime-local', id: 'until', value: f.until, on: { change: () => choose({ until: until.value }) } });
  const filter = h('div', { class: 'filter' }, h('div', { class: 'views', role: 'group', 'aria-label': 'Which changes' }, tabs), h('label', { for: 'until' }, 'Up to', until));

  function choose(changes) {
    Object.assign(f, changes);
    setPageParams(f);
    rows = pageSize;
    again();
  }

  async function update() {
    const mine = ++turn; const kind = views.find(([name]) => name === f.view)[2];
    tabs.forEach((tab, i) => tab.setAttribute('aria-pressed', views[i][0] === f.view));
    until.parentElement.hidden = !kind;
    const to = f.until && new Date(Date.parse(f.until) + 59_999).toISOString(); // the field has whole minutes
    const isNotable = Boolean(kind);
    const found = await (isNotable ? most('/changes:notable', { kind, to, fold: !f.view }, rows) : most('/changes', {}, rows));
    if (mine !== turn) return; // the filter has changed since
    swap(error);
    const more = rows < rowBound ? h('button', { type: 'button', 'data-key': 'more', on: { click: () => { rows = Math.min(rowBound, rows + 2 * pageSize); again(); } } }, 'Show older')
      : `These are the newest ${rowBound.toLocaleString('en')}.${isNotable ? ' Choose a time to see earlier ones.' : ''}`;
    swap(list, found.items.length ? table('Changes, newest first', ['When', { name: 'What', class: 'most' }, 'By', 'Note'], found.items.map(isNotable ? notableRow : jobRow), { class: 'ledger' }) : empty('No changes'),
      found.more && h('p', { class: 'more' }, more),
      isNotable && !found.more && h('p', { class: 'more faint note' }, 'Chronos keeps the newest 5,000 changes of each kind. Those from before feature level 6 are only listed job by job.'));
  }

  return { title: 'Changes', error, update, node: h('div', null, h('h1', null, 'Changes'), error, filter, h('section', { class: 'card' }, list)) };
}

const row = (c, what) => [when(c.at), what, c.actor ? h('span', { class: 'item' }, c.actor) : dash(), c.note ? h('span', { class: 'words' }, c.note) : dash()];

function notableRow(c) {
  const lasted = Date.parse(c.last_at) - Date.parse(c.at);
  const details = [
    c.nodes && `${!c.owner || c.owner === 'program' ? '' : `${c.owner} `}on ${c.nodes.join(', ')}`, // the default owner says nothing
    c.jobs && [listed(c.jobs.map(jobLink)), c.more_jobs && ' and others'],
    c.group && h('a', { href: groupHref(c.group), 'data-key': `group ${c.id}` }, 'the group’s page'),
    c.selection && c.kind !== 'erased' && !inAllJobs(c) && (c.kind === 'declared' || isScheduleEdit(c) ? c.selection : `selected: ${c.selection}`),
    lasted >= 1000 && `within ${span(lasted)}`,
    c.erased && 'a name was erased',
    c.folded && `and ${c.folded.toLocaleString('en')} like it before, which the other views list`,
  ].filter(Boolean);
  return row(c, h('div', { class: 'words' }, h('div', { class: 'strong' }, changeText(c)), h('div', { class: 'faint note' }, details.flatMap((one, i) => (i ? [' · ', one] : [one])))));
}

const jobVerbs = { 'job.deleted': 'Deleted', 'job.paused': 'Paused', 'job.resumed': 'Resumed', restored: 'Restored', erased: 'Erased' };

function jobRow(c) {
  const verb = c.kind === 'job.put' ? (c.version === 1 ? 'Created' : `Saved version ${c.version} of`) : jobVerbs[c.kind] || c.kind;
  return row(c, h('div', { class: 'words' }, verb, c.job && [' ', jobLink(c.job)]));
}
