// Graphs over time, drawn by uPlot. Each graph has a text alternative.

import { clock, day, h, span, swap } from './dom.js';

const font = '11px system-ui, sans-serif';

// ink returns a function that looks up a color of the theme, because a canvas cannot use CSS variables.
export const ink = (name, alpha = 1) => (plot) => {
  plot.root.style.color = `var(--${name})`;
  const [r, g, b] = getComputedStyle(plot.root).color.match(/[\d.]+/g);
  return `rgba(${r},${g},${b},${alpha})`;
};

const midnight = (t) => t.getHours() + t.getMinutes() + t.getSeconds() === 0;
const timeLabels = (_, ticks, _axis, _space, step) => ticks.map((ms) => new Date(ms)).map((t) => (midnight(t) ? day(t).slice(5) : clock(t, step < 60_000)));

export const valueAxis = (more) => ({ font, stroke: ink('faint'), size: 44, gap: 6, ticks: { show: false }, grid: { stroke: ink('line'), width: 1 }, ...more });

const levels = [1, 10, 100, 1000, 10_000, 60_000, 600_000, 3_600_000, 36_000_000, 864_000_000];

// durationScale is logarithmic, from a millisecond on: most times are short, and the others matter.
export const durationScale = {
  scales: { y: { distr: 3, range: (_, _min, max) => [1, Math.max(10, max ?? 0) * 3] } },
  axes: [valueAxis({ size: 54, splits: (_, _axis, _min, max) => levels.filter((v) => v <= max), filter: (_, ticks) => ticks, values: (_, ticks) => ticks.map(span) })],
};

// graph returns a node, and show, which draws columns of values in it. The first column has times in milliseconds.
// tip describes the values of one index, and drawn is called after each drawing.
export function graph({ height, series, scales, axes, tip, drawn }) {
  const node = h('div', { class: 'graph', role: 'img' });
  const popup = h('div', { class: 'tip', hidden: true });
  let plot = null; let period = [0, 1];

  function point({ cursor: { idx, left }, over }) {
    const lines = idx !== null && left >= 0 && tip(idx);
    popup.hidden = !lines;
    if (!lines) return;
    swap(popup, lines);
    const beside = left > over.clientWidth / 2 ? left - popup.offsetWidth - 12 : left + 12;
    popup.style.left = `${Math.max(0, beside)}px`;
  }

  const size = () => ({ width: Math.max(200, node.clientWidth), height });
  function create(data) {
    plot = new uPlot({
      ...size(), ms: 1, padding: [10, axes.length > 1 ? 0 : 16, 0, 0], legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
      scales: { x: { range: () => period }, ...scales },
      axes: [{ font, stroke: ink('faint'), size: 26, gap: 4, space: 70, ticks: { stroke: ink('line'), width: 1, size: 4 }, grid: { show: false }, values: timeLabels }, ...axes],
      series: [{}, ...series], hooks: { setCursor: [point], draw: drawn ? [drawn] : [] },
    }, data, node);
    plot.over.append(popup);
  }

  const repaint = () => plot?.redraw();
  const system = matchMedia('(prefers-color-scheme: dark)'); const chosen = new MutationObserver(repaint);
  const width = new ResizeObserver(() => { if (plot && node.clientWidth > 0 && plot.width !== size().width) plot.setSize(size()); });
  system.addEventListener('change', repaint);
  chosen.observe(document.documentElement, { attributeFilter: ['data-theme'] });
  width.observe(node);

  return {
    node,
    show(data, { from, to, text }) {
      if (!node.isConnected) return; // its page was left while it read
      period = [from, to];
      node.setAttribute('aria-label', text);
      if (plot) plot.setData(data); else create(data);
    },
    stop() {
      system.removeEventListener('change', repaint);
      chosen.disconnect();
      width.disconnect();
      plot?.destroy();
      plot = null;
    },
  };
}

// tipLine is one value of a tip, with the key of its color.
export const tipLine = (key, name, value) => h('div', { class: 'tipline' }, h('span', { class: `key ${key}` }), name, h('span', { class: 'num strong' }, value));

// tipPeriod names the time of a tip.
export const tipPeriod = ({ from, to }) => h('div', { class: 'faint num' }, `${day(new Date(from)).slice(5)} ${clock(new Date(from), false)} to ${clock(new Date(to), false)}`);
