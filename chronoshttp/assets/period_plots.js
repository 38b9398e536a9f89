// How long attempts have waited and run, from the counts that Chronos keeps of all of them.

import { count, h, plural, span, swap } from './dom.js';
import { extent, middles } from './activity.js';
import { durationScale, graph, ink, tipLine, tipPeriod } from './graph.js';
import { millis, sum } from './numbers.js';

const lines = [['max', 'Longest', 'faint'], ['p95', '95th percentile', 'run'], ['p50', 'Median', 'accent']]; // the last lies on top

function periodPlot(title, field) {
  let items = [];
  const caption = h('figcaption');
  const plot = graph({
    height: 170, ...durationScale,
    series: lines.map(([key, , color]) => ({ stroke: ink(color), width: key === 'p50' ? 2 : 1, points: { show: true, size: key === 'p50' ? 4 : 3, width: 0, fill: ink(color) } })),
    tip: (i) => items[i][field].count > 0 && [tipPeriod(items[i]), lines.map(([key, name, color]) => tipLine(color, name, span(millis(items[i][field][key])))), tipLine('blank', 'Attempts', count(items[i][field].count))],
  });
  function show(periods) {
    items = periods;
    const n = sum(items, (a) => a[field].count);
    const text = n ? `${plural(n, 'attempt')}, mean ${span(sum(items, (a) => a[field].count * millis(a[field].mean)) / n)}, max ${span(Math.max(...items.map((a) => millis(a[field].max))))}` : 'nothing in this period';
    swap(caption, h('span', { class: 'strong' }, title), h('div', { class: 'faint' }, text));
    plot.show([middles(items), ...lines.map(([key]) => items.map((a) => (a[field].count ? Math.max(1, millis(a[field][key])) : null)))], { ...extent(items), text: `${title}: ${text}.` });
  }
  return { node: h('figure', { class: 'plot' }, caption, plot.node), show, stop: plot.stop };
}

// periodPlots draws the periods of /activity.
export function periodPlots() {
  const plots = [periodPlot('Lateness, from due to started', 'wait'), periodPlot('Duration', 'run')];
  return {
    node: h('section', { class: 'card', id: 'times', 'aria-label': 'Lateness and duration' }, h('div', { class: 'halves' }, plots.map((p) => p.node)),
      h('ul', { class: 'legend' }, lines.map(([, name, color]) => h('li', null, h('span', { class: `key line ${color}` }), name)))),
    show: (items) => plots.forEach((p) => p.show(items)),
    stop: () => plots.forEach((p) => p.stop()),
  };
}
