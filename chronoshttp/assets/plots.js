// How late executions begin, and how long they take.

import { complainIn, count, empty, failures, h, jobLink, now, plural, span, swap, table } from './dom.js';
import { get, most, query } from './api.js';
import { lasted, lateness, numbers, quantile, ranges } from './charts.js';
import { executionPlots } from './execution_plots.js';
import { kindName } from './kinds.js';
import { readKinds } from './numbers.js';
import { periodPlots } from './period_plots.js';
import { attemptsMade } from './status.js';

const bound = 5000; // executions that are read at most
const rowsAtFirst = 10; const rowBound = 100; // jobs in the table

// steps has the length of one point of /activity, by the length of the period. Shorter periods show single executions.
const steps = { 3_600_000: '1m', 21_600_000: '5m', 86_400_000: '15m', 604_800_000: '2h' };

export function plotsPage() {
  let turn = 0; let hasKinds; let shown = rowsAtFirst;
  const error = h('div'); const rows = h('div'); const none = h('div');
  const single = executionPlots(); const all = periodPlots();
  const singles = h('section', { class: 'card', 'aria-label': 'Plots', hidden: true }, single.node, none);
  const found = h('span', { class: 'faint', role: 'status' });
  const change = () => update().catch(complainIn(error));
  const range = h('select', { id: 'range', on: { change } }, ranges.map(([value, text]) => h('option', { value, selected: value === '3600000' }, `last ${text}`)));
  const kind = h('select', { id: 'kind', on: { change } }, h('option', { value: '' }, 'all kinds'));
  const job = h('input', { id: 'job', type: 'search', placeholder: 'exact ID', autocomplete: 'off', on: { change } });
  const kindField = h('label', { for: 'kind', hidden: true }, 'Kind', kind);
  all.node.hidden = true;

  async function offerKinds() {
    const kinds = await readKinds(await get('/cluster'));
    if (!kinds) return false;
    kind.append(...kinds.map((k) => h('option', { value: k.name }, kindName(k.name))));
    kindField.hidden = false;
    return true;
  }

  async function update() {
    const mine = ++turn;
    hasKinds ??= offerKinds().catch((e) => { hasKinds = undefined; throw e; });
    const length = Number(range.value); const to = now(); const from = to - length;
    const step = await hasKinds && !job.value.trim() && steps[length];
    const counts = step && get(`/activity${query({ kind: kind.value, last: `${length}ms`, step })}`).then(({ items }) => {
      const any = items.some((a) => a.run.count > 0);
      if (any && mine === turn) { all.node.hidden = false; singles.hidden = true; all.show(items); } // without waiting for the history, which is slow to read
      return any;
    });
    const [read, hasAll] = await Promise.all([most('/executions', { from: new Date(from).toISOString(), kind: kind.value, job: job.value.trim() }, bound), counts]);
    if (mine !== turn) return; // the filter has changed since
    swap(error);
    const xs = read.items.filter((x) => attemptsMade(x) > 0);
    const some = `${read.more ? 'the newest ' : ''}${plural(xs.length, 'execution')} that the history has kept`;
    found.textContent = hasAll ? 'of all attempts, also those of triggers and retries' : `of ${some}`;
    if (!hasAll) { all.node.hidden = true; singles.hidden = false; single.show(xs, { from, to }); }
    swap(none, !xs.length && empty('Nothing from this period has run', 'A trigger for a later time counts from when it was made. Choose a longer period, or another job.'));
    drawJobs(Object.entries(Object.groupBy(xs, (x) => x.job)).sort(([a, as], [b, bs]) => failed(bs) - failed(as) || (a < b ? -1 : 1)), some);
  }

  function drawJobs(jobs, some) {
    const more = h('button', { type: 'button', 'data-key': 'more', on: { click: () => { shown = rowBound; drawJobs(jobs, some); } } }, 'Show more');
    rows.parentElement.hidden = !jobs.length;
    swap(rows, jobs.length > 0 && table('By job', ['Job', ...['Ran', 'Failed', 'Late, median', 'Late, p95', 'Late, max', 'Duration, median', 'Duration, p95', 'Duration, max'].map((name) => ({ name, class: 'right' }))],
      jobs.slice(0, shown).map(([name, of]) => line(name, of))),
    h('p', { class: 'faint remark' }, `The table counts ${some}.`, jobs.length > shown && ` It shows ${shown} of ${count(jobs.length)} jobs, failing ones first.`),
    jobs.length > shown && shown < rowBound && h('p', { class: 'more' }, more));
  }

  return {
    title: 'Plots', error, update, leave: () => { single.stop(); all.stop(); },
    node: h('div', null, h('h1', null, 'Lateness and duration'), error,
      h('form', { class: 'filter', on: { submit: (e) => { e.preventDefault(); change(); } } },
        h('label', { for: 'range' }, 'Period', range), kindField, h('label', { for: 'job' }, 'Job', job), found),
      all.node, singles, h('section', { class: 'card', 'aria-label': 'By job', hidden: true }, rows)),
  };
}

const failed = (xs) => xs.filter((x) => failures.includes(x.status)).length;

function line(name, xs) {
  const show = (v) => h('span', { class: 'num' }, v === null ? '–' : span(Math.max(0, v)));
  const late = numbers(xs, lateness); const took = numbers(xs, lasted);
  return [jobLink(name), h('span', { class: 'num' }, String(xs.length)), h('span', { class: 'num' }, String(failed(xs))),
    ...[late, took].flatMap((v) => [0.5, 0.95, 1].map((q) => show(quantile(v, q))))];
}
