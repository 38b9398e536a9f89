// How late the executions of each job have begun, and how long they have taken.

import { count, empty, failures, h, jobLink, now, plural, span, swap, table } from './dom.js';
import { pageParams, setPageParams } from './address.js';
import { most } from './api.js';
import { lasted, lateness, numbers, quantile, rangeField } from './charts.js';
import { executionPlots } from './execution_plots.js';
import { attemptsMade } from './status.js';

const bound = 5000; // executions that are read at most
const rowsAtFirst = 10; const rowBound = 100; // jobs in the table

// byJobCard shows the single executions of one kind, or of all kinds. The history is slow to read, so the card reads it only while it is open.
export function byJobCard(kind, change) {
  let turn = 0; let shown = rowsAtFirst;
  const rows = h('div'); const none = h('div'); const plots = executionPlots();
  const range = rangeField('3600000', change);
  const job = h('input', { id: 'job', type: 'search', placeholder: 'exact ID', value: pageParams().get('job'), autocomplete: 'off', on: { change } });
  const toggle = () => { setPageParams({ by: node.open ? 'job' : '' }); change(); };
  const node = h('details', { class: 'card', id: 'by-job', open: pageParams().get('by') === 'job', on: { toggle } },
    h('summary', null, h('h2', null, 'By job'), h('span', { class: 'faint note' }, 'the lateness and duration of each execution')),
    h('div', { class: 'filter even' }, h('label', { for: 'range' }, 'Period', range), h('label', { for: 'job' }, 'Job', job)), plots.node, none, rows);

  async function update() {
    if (!node.open) return;
    const mine = ++turn; const to = now(); const from = to - Number(range.value);
    const read = await most('/executions', { from: new Date(from).toISOString(), kind, job: job.value.trim() }, bound);
    if (mine !== turn) return; // the filter has changed since
    const xs = read.items.filter((x) => attemptsMade(x) > 0);
    const some = `${read.more ? 'the newest ' : ''}${plural(xs.length, 'execution')} that the history has kept`;
    plots.show(xs, { from, to });
    swap(none, !xs.length && empty('Nothing from this period has run', 'A trigger for a later time counts from when it was made. Choose a longer period, or another job.'));
    drawJobs(Object.entries(Object.groupBy(xs, (x) => x.job)).sort(([a, as], [b, bs]) => failed(bs) - failed(as) || (a < b ? -1 : 1)), some);
  }

  function drawJobs(jobs, some) {
    const more = h('button', { type: 'button', 'data-key': 'more', on: { click: () => { shown = rowBound; drawJobs(jobs, some); } } }, 'Show more');
    rows.hidden = !jobs.length;
    swap(rows, jobs.length > 0 && table('By job', ['Job', ...['Ran', 'Failed executions', 'Late, median', 'Late, p95', 'Late, max', 'Duration, median', 'Duration, p95', 'Duration, max'].map((name) => ({ name, class: 'right' }))],
      jobs.slice(0, shown).map(([name, of]) => line(name, of))),
    h('p', { class: 'faint remark' }, `The table counts ${some}.`, jobs.length > shown && ` It shows ${shown} of ${count(jobs.length)} jobs, failing ones first.`),
    jobs.length > shown && shown < rowBound && h('p', { class: 'more' }, more));
  }

  return { node, update, stop: plots.stop };
}

const failed = (xs) => xs.filter((x) => failures.includes(x.status)).length;

function line(name, xs) {
  const show = (v) => h('span', { class: 'num' }, v === null ? '–' : span(Math.max(0, v)));
  const late = numbers(xs, lateness); const took = numbers(xs, lasted);
  return [jobLink(name), h('span', { class: 'num' }, String(xs.length)), h('span', { class: 'num' }, String(failed(xs))),
    ...[late, took].flatMap((v) => [0.5, 0.95, 1].map((q) => show(quantile(v, q))))];
}
