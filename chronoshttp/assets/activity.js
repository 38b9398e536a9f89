// Throughput, failures and backlog over time, with marks for deployments and changes.

import { count, executionsHref, h, plural, span, swap } from './dom.js';
import { pageParams, setPageParams } from './address.js';
import { get, query } from './api.js';
import { failedIn } from './failure_counts.js';
import { graph, ink, tipLine, tipPeriod, valueAxis } from './graph.js';
import { groupsHref } from './groups.js';
import { markList, placeMarks, readMarks } from './marks.js';
import { attempts, compact, failed, failedAttempts, outcomes, succeeded, sum } from './numbers.js';

// periods have the name in the address, the label, the parameters of the API, and what one bar stands for.
const periods = [['1h', 'Hour', '1h', '1m', 'minute'], ['24h', 'Day', '24h', '15m', '15 minutes'], ['7d', 'Week', '168h', '2h', '2 hours']];

// top returns the upper end of a scale that has two steps of whole numbers, so that both axes share their grid lines.
function top(max) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(1, max / 2)));
  return 2 * unit * [1, 1.5, 2, 3, 4, 5, 6, 8, 10].find((v) => Number.isInteger(v * unit) && 2 * v * unit >= max);
}
const countScale = (least) => ({ range: (_, _min, max) => [0, top(Math.max(least, max))] });
const countAxis = (more) => valueAxis({ size: 40, splits: (_, _axis, _min, max) => [0, max / 2, max], values: (_, ticks) => ticks.map(compact), ...more });

export const middles = (items) => items.map((a) => (Date.parse(a.from) + Date.parse(a.to)) / 2);
export const extent = (items) => ({ from: Date.parse(items[0].from), to: Date.parse(items.at(-1).to) });

// activityCard shows the work of one kind, or of all kinds. It keeps its period in the address, and calls changed when the user picks another.
export function activityCard(kind, changed) {
  let period = periods.find(([name]) => name === pageParams().get('last')) || periods[0];
  let mayWiden = !pageParams().has('last');
  let items = []; let marks = { items: [] };
  const figures = h('div', { class: 'figures' }); const units = h('div', { class: 'units', 'aria-hidden': 'true' }); const changes = h('div'); const flags = h('div', { class: 'flags' });
  const bars = (color) => ({ paths: uPlot.paths.bars({ size: [0.72, 24] }), fill: color, width: 0, points: { show: false } });
  const plot = graph({
    height: 176, scales: { y: countScale(2), backlog: countScale(20) }, // a few that wait are no peak
    axes: [countAxis(), countAxis({ scale: 'backlog', side: 1, stroke: ink('warn'), grid: { show: false } })],
    series: [bars(ink('work')), bars(ink('retry')), bars(ink('fail')), { scale: 'backlog', stroke: ink('queue'), width: 2, points: { show: false } }], // failures cover the foot of all that ran
    tip: (i) => [tipPeriod(items[i]), tipLine('work', 'Succeeded', count(succeeded(items[i]))), tipLine('fault', 'Failed', count(failed(items[i]))),
      items[i].retried > 0 && tipLine('retry', 'Retried', count(items[i].retried)), tipLine('queue', 'Highest backlog', count(items[i].backlog))],
    drawn: (u) => placeMarks(flags, u, marks.items),
  });
  const tabs = periods.map((p) => h('button', { type: 'button', 'data-last': p[0], 'aria-pressed': String(p === period), on: { click: () => choose(p) } }, p[1]));

  function setPeriod(p) {
    period = p;
    mayWiden = false;
    tabs.forEach((tab, i) => tab.setAttribute('aria-pressed', periods[i] === p));
  }

  function choose(p) {
    setPeriod(p);
    setPageParams({ last: p[0] });
    changed();
  }

  async function read() {
    const [, , last, step, per] = period;
    const activity = await get(`/activity${query({ kind, last, step })}`);
    if (mayWiden && !activity.items.some((a) => attempts(a) + a.backlog > 0)) { // nightly jobs have done nothing in the last hour
      setPeriod(periods[1]);
      return read();
    }
    mayWiden = false;
    return { items: activity.items, per, marks: await readMarks(activity.items[0].from) };
  }

  // show draws the result of read. kinds are those that it is about, with their held work.
  function show(found, kinds) {
    ({ items, marks } = found);
    const good = sum(items, succeeded); const bad = sum(items, failed); const retried = sum(items, (a) => a.retried); const { from, to } = extent(items);
    const backlog = sum(kinds, (k) => k.backlog); const held = sum(kinds, (k) => k.held);
    const hasLines = kinds.some((k) => k.backlog > 0 && k.waiting.overlap > 0); // the page of groups lacks what waits for a node or a key
    const figure = (key, value, name, href) => h(href ? 'a' : 'span', { href, class: 'figure', 'data-figure': key, 'data-key': `figure ${key}` },
      h('span', { class: 'value num' }, count(value)), h('span', { class: 'name' }, h('span', { class: `key ${key}` }), name));
    const ended = (stage) => executionsHref({ kind, stage, ended: period[0] });
    swap(figures, figure('work', good, 'succeeded', ended('succeeded')), figure('fault', bad, failedIn(period[0]), ended('failed')),
      retried > 0 && figure('retry', retried, 'retried'), figure('queue', backlog, 'backlog now', hasLines ? groupsHref({ kind }) : executionsHref({ kind, stage: 'waiting' })),
      held > 0 && figure('held', held, 'held by a pause'));
    plot.show([middles(items), ...[outcomes, failedAttempts, failed].map((of) => items.map((a) => of(a) || null)), items.map((a) => a.backlog)], {
      from, to, text: `In the last ${span(to - from)}, ${plural(good, 'execution')} succeeded and ${count(bad)} failed. Chronos retried ${plural(retried, 'attempt')}. The highest backlog was ${count(Math.max(...items.map((a) => a.backlog)))}.`,
    });
    swap(units, h('span', null, `per ${found.per}`), h('span', null, held > 0 ? 'backlog and held work' : 'backlog'));
    swap(changes, markList(marks));
  }

  return {
    read, show, stop: plot.stop,
    node: h('section', { class: 'card activity', id: 'activity', 'aria-label': 'Throughput, failures and backlog' },
      h('div', { class: 'cardhead' }, figures, h('div', { class: 'segments', role: 'group', 'aria-label': 'Period' }, tabs)), h('div', null, units, h('div', { class: 'flagged' }, plot.node, flags)), changes),
  };
}
