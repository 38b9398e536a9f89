// How late single executions have begun, and how long they have taken.

import { failures, h, plural, span, swap } from './dom.js';
import { describe, dueOf, lasted, lateness, numbers, quantile } from './charts.js';
import { durationScale, graph, ink } from './graph.js';

// scatter draws one value of each execution over time.
function scatter(title, valueOf) {
  let xs = [];
  const caption = h('figcaption');
  const dots = (color) => ({ paths: () => null, points: { show: true, size: 6, width: 0, fill: ink(color, 0.75) } });
  const plot = graph({ height: 190, ...durationScale, series: [dots('good'), dots('fail')], tip: (i) => describe(xs[i]) });
  const node = h('figure', { class: 'plot' }, caption, plot.node);

  function show(all, { from, to }) {
    xs = all.filter((x) => valueOf(x) !== null && dueOf(x) >= from && dueOf(x) <= to).sort((a, b) => dueOf(a) - dueOf(b));
    node.hidden = !xs.length;
    if (!xs.length) return;
    const [p50, p95, max] = [0.5, 0.95, 1].map((q) => span(quantile(numbers(xs, valueOf), q)));
    const text = `${title}: ${plural(xs.length, 'execution')}, median ${p50}, 95th percentile ${p95}, max ${max}.`;
    const column = (failed) => xs.map((x) => (failures.includes(x.status) === failed ? Math.max(1, valueOf(x)) : null));
    swap(caption, text);
    plot.show([xs.map(dueOf), column(false), column(true)], { from, to, text });
  }
  return { node, show, stop: plot.stop };
}

export function executionPlots() {
  const plots = [scatter('Lateness, from due to started', lateness), scatter('Duration of the last attempt', lasted)];
  return { node: h('div', null, plots.map((p) => p.node)), show: (xs, period) => plots.forEach((p) => p.show(xs, period)), stop: () => plots.forEach((p) => p.stop()) };
}
