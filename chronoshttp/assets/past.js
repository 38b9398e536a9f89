// What ran where and when, with retries, skips and misses.

import { complainIn, empty, h, now, plural, swap } from './dom.js';
import { pageParams } from './address.js';
import { most } from './api.js';
import { legend, onResize, rangeField, timeline, wide } from './charts.js';
import { withPayloads } from './item.js';
import { ledger } from './ledger.js';
import { unfolder } from './phone.js';
import { prunedNote } from './pruned.js';

const bound = 2000; // executions that are read at most
const statuses = ['', 'running', 'pending', 'succeeded', 'failed', 'timed_out', 'canceled', 'terminated', 'lost', 'skipped', 'missed', 'dropped'];

export function pastView() {
  const error = h('div');
  const chart = h('div', { class: 'chart' });
  const rows = h('div');
  const found = h('span', { class: 'faint', role: 'status' });
  const change = () => update().catch(complainIn(error));
  const range = rangeField('900000', change);
  const by = h('select', { id: 'by', on: { change: () => draw() } }, h('option', { value: 'job' }, 'job'), h('option', { value: 'node' }, 'node'));
  const job = h('input', { id: 'job', type: 'search', placeholder: 'exact ID', value: pageParams().get('job'), autocomplete: 'off', on: { change } });
  const labels = h('input', { id: 'labels', placeholder: 'env=prod, !old', title: 'As a selector in Kubernetes: env!=prod, team in (a,b), !old', autocomplete: 'off', size: '16', on: { change } });
  const status = h('select', { id: 'status', on: { change } }, statuses.map((v) => h('option', { value: v }, v.replace('_', ' ') || 'all')));

  let read = { items: [], more: false }; let from = 0; let to = 1; let limit = 10;
  let mayWiden = !pageParams().has('range');

  function draw() {
    chart.parentElement.hidden = !read.items.length; // nothing to be seen in it
    if (!read.items.length) { swap(chart); return; }
    const lane = by.value === 'node' ? (x) => x.node || x.target || 'no node' : (x) => x.job;
    swap(chart, timeline(read.items, { width: wide(chart), from, to, lane, by: by.value }),
      legend(read.items));
  }

  async function update() {
    to = now() + 1000;
    from = to - Number(range.value);
    const filter = { from: new Date(from).toISOString(), job: job.value.trim(), labels: labels.value.trim(), status: status.value };
    const [all, listed] = await Promise.all([most('/executions', filter, bound), most('/executions', withPayloads(filter), limit)]);
    const widens = mayWiden && !all.items.length; // nightly jobs have done nothing in the last minutes
    mayWiden = false;
    if (widens) { range.value = '86400000'; await update(); return; }
    read = all;
    swap(error);
    swap(found, `${plural(read.items.length, 'execution')}${read.more ? '; older ones are not shown' : ''}`);
    draw();
    if (!read.items.length) {
      swap(rows, empty('Nothing was scheduled or triggered in this period', 'A trigger for a later time counts from when it was made. The page Executions finds it by its end.'), prunedNote(read));
      return;
    }
    swap(rows, ledger('Executions, newest first', listed.items, { after: change }),
      read.items.length > limit && h('p', { class: 'more' }, h('button', { type: 'button', 'data-key': 'more', on: { click: () => { limit += 100; change(); } } }, 'Show more')), prunedNote(read));
  }

  const stop = onResize(chart, draw);
  const more = h('div', { class: `further${job.value ? ' unfolded' : ''}` },
    h('label', { for: 'by' }, 'Group by', by), h('label', { for: 'job' }, 'Job', job), h('label', { for: 'labels' }, 'Labels', labels), h('label', { for: 'status' }, 'Status', status));
  return {
    error, update, leave: stop,
    node: h('div', null, error,
      h('form', { class: 'filter even', on: { submit: (e) => { e.preventDefault(); change(); } } }, h('label', { for: 'range' }, 'Period', range), unfolder(more, 'Filter'), more, found),
      h('section', { class: 'card', 'aria-label': 'Chart' }, chart), h('section', { class: 'card', 'aria-label': 'Executions' }, rows)),
  };
}
