// How late executions begin, and how long they take.

import { empty, failures, h, jobLink, now, plural, span, swap, table } from './dom.js';
import { get, most } from './api.js';
import { lasted, lateness, numbers, onResize, plots, quantile, ranges, wide } from './charts.js';
import { attemptsMade } from './status.js';

const bound = 5000; // executions that are read at most
const rowBound = 100; // jobs in the table

export function plotsPage() {
  const error = h('div');
  const chart = h('div', { class: 'chart' });
  const rows = h('div');
  const found = h('span', { class: 'faint', role: 'status' });
  const change = () => update().catch((e) => swap(error, h('p', { class: 'notice bad', role: 'alert' }, e.detail || e.message)));
  const range = h('select', { id: 'range', on: { change } }, ranges.map(([value, text]) => h('option', { value, selected: value === '3600000' }, `last ${text}`)));
  const names = h('datalist', { id: 'names' });
  const job = h('input', { id: 'job', type: 'search', list: 'names', placeholder: 'all jobs', autocomplete: 'off', on: { change } });
  let xs = []; let from = 0; let to = 1;

  function draw() {
    if (xs.length) swap(chart, plots(xs, { width: wide(chart), from, to }));
    else swap(chart, empty('Nothing from this period has run', 'A trigger for a later time counts from when it was made. Choose a longer period, or another job.'));
  }

  async function update() {
    if (!names.childElementCount) names.replaceChildren(...(await get('/jobs?limit=500')).items.map((j) => h('option', { value: j.id })));
    to = now();
    from = to - Number(range.value);
    const read = await most('/executions', { from: new Date(from).toISOString(), job: job.value.trim() }, bound);
    swap(error);
    xs = read.items.filter((x) => attemptsMade(x) > 0);
    found.textContent = `${plural(xs.length, 'execution')} that ran${read.more ? '; older ones are not shown' : ''}`;
    draw();
    const jobs = Object.entries(Object.groupBy(xs, (x) => x.job)).sort(([a, as], [b, bs]) => failed(bs) - failed(as) || (a < b ? -1 : 1));
    rows.parentElement.hidden = !jobs.length;
    swap(rows, jobs.length > 0 && table('By job', ['Job', { name: 'Ran', class: 'right' }, { name: 'Failed', class: 'right' }, { name: 'Late, median', class: 'right' }, { name: 'Late, p95', class: 'right' },
      { name: 'Late, max', class: 'right' }, { name: 'Duration, median', class: 'right' }, { name: 'Duration, p95', class: 'right' }, { name: 'Duration, max', class: 'right' }],
    jobs.slice(0, rowBound).map(([name, of]) => line(name, of))),
    jobs.length > rowBound && h('p', { class: 'faint' }, `The table shows ${rowBound} of ${plural(jobs.length, 'job')}, failing ones first.`));
  }

  const stop = onResize(chart, draw);
  return {
    title: 'Plots', error, update, leave: stop,
    node: h('div', null, h('h1', null, 'Lateness and duration'), error,
      h('form', { class: 'filter', on: { submit: (e) => { e.preventDefault(); change(); } } },
        h('label', { for: 'range' }, 'Period', range), h('label', { for: 'job' }, 'Job', job, names), found),
      h('section', { class: 'card', 'aria-label': 'Plots' }, chart), h('section', { class: 'card', 'aria-label': 'By job' }, rows)),
  };
}

const failed = (xs) => xs.filter((x) => failures.includes(x.status)).length;

function line(name, xs) {
  const show = (v) => h('span', { class: 'num' }, v === null ? '–' : span(Math.max(0, v)));
  const late = numbers(xs, lateness); const took = numbers(xs, lasted);
  return [jobLink(name), h('span', { class: 'num' }, String(xs.length)), h('span', { class: 'num' }, String(failed(xs))),
    ...[late, took].flatMap((v) => [0.5, 0.95, 1].map((q) => show(quantile(v, q))))];
}
