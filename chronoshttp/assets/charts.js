// The times of executions, and their timeline as SVG.

import { clock, day, executionHref, failures, h, now, s, span } from './dom.js';
import { pageParams, setPageParams } from './address.js';
import { statusText } from './status.js';

const ranges = [['60000', 'minute'], ['900000', '15 minutes'], ['3600000', '1 hour'], ['21600000', '6 hours'], ['86400000', '24 hours'], ['604800000', '7 days']];

// rangeField lets the user choose the length of a period, in milliseconds. It begins with that of the address, or else with usual.
export function rangeField(usual, change) {
  const chosen = ranges.find(([value]) => value === pageParams().get('range'))?.[0] ?? usual;
  const field = h('select', { id: 'range', on: { change: () => { setPageParams({ range: field.value }); change(); } } },
    ranges.map(([value, text]) => h('option', { value, selected: value === chosen }, `last ${text}`)));
  return field;
}

// dueOf is when an execution could have started: a trigger at its time, and a backfill when it was asked for.
export const dueOf = (x) => Math.max(...[x.due, x.at, x.origin !== 'schedule' && x.created_at].filter(Boolean).map(Date.parse));

export const lateness = (x) => {
  const first = x.attempts[0];
  return first?.started && first.number === 1 ? Math.max(0, Date.parse(first.started) - dueOf(x)) : null;
};
export const lasted = (x) => {
  const a = x.attempts[x.attempts.length - 1];
  return a?.started && a.ended ? Date.parse(a.ended) - Date.parse(a.started) : null;
};

export function quantile(sorted, q) {
  if (!sorted.length) return null;
  return sorted[Math.min(sorted.length - 1, Math.max(0, Math.ceil(q * sorted.length) - 1))];
}
export const numbers = (xs, of) => xs.map(of).filter((v) => v !== null).sort((a, b) => a - b);

// ticks are the times that get a label.
function ticks(from, to, most) {
  const steps = [1, 5, 10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400].map((v) => v * 1000);
  const step = steps.find((v) => (to - from) / v <= most) || 86_400_000;
  const out = [];
  const shift = new Date(from).getTimezoneOffset() * 60_000;
  for (let t = Math.ceil((from - shift) / step) * step + shift; t <= to; t += step) out.push(t);
  return { out, step };
}

function axis(from, to, x, height, width) {
  const { out, step } = ticks(from, to, Math.max(2, Math.floor(width / 90)));
  const fits = (t) => x(t) <= x(to) - 22 && x(t) >= 26;
  const text = (t) => (step >= 86_400_000 ? day(new Date(t)).slice(5) : clock(new Date(t), step < 60_000));
  return out.map((t) => s('g', { class: 'tick' }, s('line', { x1: x(t), x2: x(t), y1: 0, y2: height }), fits(t) && s('text', { x: x(t), y: height + 18, 'text-anchor': 'middle' }, text(t))));
}

const laneBound = 50;

// laneNames are the lanes that are drawn. If there are too many, those with failures go
// first, and then those with the newest executions.
function laneNames(xs, lane) {
  const failed = new Map();
  for (const x of xs) failed.set(lane(x), failed.get(lane(x)) || failures.includes(x.status));
  const all = [...failed.keys()];
  const names = all.length > laneBound ? all.sort((a, b) => failed.get(b) - failed.get(a)).slice(0, laneBound) : all;
  return { names: names.sort(), all: all.length };
}

// timeline draws executions in lanes. Where it is narrow, the name of a lane is above its
// marks. The table below the chart has the same executions, so a screen reader skips the
// chart.
export function timeline(xs, { width, from, to, lane, by }) {
  const { names, all } = laneNames(xs, lane);
  const rows = new Map(names.map((name, i) => [name, i]));
  const narrow = width < 600;
  const left = narrow ? 10 : 190; const right = 12; const row = narrow ? 46 : 30; const mid = narrow ? 32 : 15; const height = names.length * row;
  const letters = Math.floor((narrow ? width - 16 : 180) / 7);
  const x = (t) => left + ((Math.min(Math.max(t, from), to) - from) / (to - from)) * (width - left - right);
  const fit = (name) => (name.length > letters ? `${name.slice(0, letters - 1)}…` : name);
  return [s('svg', { class: 'timeline', width, height: height + 26, viewBox: `0 0 ${width} ${height + 26}`, 'aria-hidden': 'true', focusable: 'false' },
    names.map((_, i) => s('rect', { class: i % 2 ? 'lane odd' : 'lane', x: 0, y: i * row, width, height: row })),
    axis(from, to, x, height, width - left - right),
    s('line', { class: 'now', x1: x(now()), x2: x(now()), y1: 0, y2: height }),
    names.map((name, i) => s('text', { class: 'lanename', x: 8, y: i * row + (narrow ? 15 : 19) }, fit(name), s('title', null, name))),
    xs.filter((e) => rows.has(lane(e))).reverse().map((e) => mark(e, x, rows.get(lane(e)) * row + mid, by, from))),
  all > names.length && h('p', { class: 'faint' }, `The chart shows ${names.length} of ${all.toLocaleString('en')} ${by}s, failing ones first.`)];
}

// hollow is the mark of what did not run, or has not yet: the chart and its legend
// have the same.
function hollow(status, x, y) {
  const shapes = { skipped: `M${x} ${y - 6}l6 6l-6 6l-6 -6z`, missed: `M${x} ${y - 6}l7 11h-14z`, dropped: `M${x} ${y + 6}l7 -11h-14z` };
  return shapes[status] ? s('path', { class: 'hollow', d: shapes[status] }) : s('circle', { class: 'hollow', cx: x, cy: y, r: 5 });
}

function mark(e, x, mid, by, from) {
  const link = (...nodes) => s('a', { href: executionHref(e.id), tabindex: -1, class: `x ${e.status}` }, s('title', null, describe(e)), ...nodes);
  const due = x(Date.parse(e.due));
  if (e.attempt === 0) {
    const far = e.range_to ? x(Date.parse(e.range_to)) : due;
    return link(far > due + 2 && s('line', { class: 'range', x1: due, x2: far, y1: mid, y2: mid }),
      hollow(e.status, due, mid));
  }
  const nodes = [];
  let end = null;
  for (const a of e.attempts) {
    if (!a.started) continue;
    const began = Date.parse(a.started); const over = a.ended ? Date.parse(a.ended) : now();
    if (over < from) continue;
    const x1 = x(began); const x2 = Math.max(x(over), x1 + 4);
    if (end !== null && x1 > end) nodes.push(s('line', { class: 'wait', x1: end, x2: x1, y1: mid, y2: mid }));
    nodes.push(s('rect', { class: `bar ${a.ended ? a.status : 'running'}`, x: x1, y: mid - 8, width: x2 - x1, height: 16, rx: 3 }));
    if (by === 'job' && x2 - x1 > a.node.length * 7 + 10) nodes.push(s('text', { class: 'in', x: x1 + 6, y: mid + 4 }, a.node));
    end = x2;
  }
  if (e.status === 'running') { // its attempt is in the list when it has ended
    const ready = x(Math.max(Date.parse(e.ready_at || e.due), Date.parse(e.due)));
    const x1 = Math.max(ready, end ?? ready); // an attempt that is repeated at once keeps the ready_at of the one before
    const x2 = Math.max(x(now()), x1 + 4);
    if (end !== null && x1 > end) nodes.push(s('line', { class: 'wait', x1: end, x2: x1, y1: mid, y2: mid }));
    nodes.push(s('rect', { class: 'bar running', x: x1, y: mid - 8, width: x2 - x1, height: 16, rx: 3 }));
    if (by === 'job' && x2 - x1 > e.node.length * 7 + 10) nodes.push(s('text', { class: 'in', x: x1 + 6, y: mid + 4 }, e.node));
  }
  if (!nodes.length) nodes.push(hollow('pending', due, mid));
  return link(...nodes);
}

export function describe(e) {
  const parts = [e.job, `due ${clock(new Date(e.at || e.due))}`, statusText(e)];
  if (e.node) parts.push(`on ${e.node}`);
  if (e.attempt > 1) parts.push(`${e.attempt} attempts`);
  if (lasted(e) !== null) parts.push(`took ${span(lasted(e))}`);
  if (e.count > 1) parts.push(`${e.count} due times`);
  return parts.join(', ');
}

const order = ['succeeded', ...failures, 'running', 'pending', 'canceled', 'terminated', 'skipped', 'missed', 'dropped'];

// legend explains the marks of executions, and counts them by status.
export function legend(xs) {
  const counts = Object.groupBy(xs, (x) => x.status);
  const sign = (status) => (['skipped', 'missed', 'dropped', 'pending'].includes(status)
    ? s('svg', { class: `x ${status}`, width: 18, height: 16, 'aria-hidden': 'true', focusable: 'false' }, hollow(status, 9, 8)) : h('span', { class: `key ${status}` }));
  return h('ul', { class: 'legend', 'aria-label': 'Executions by status' },
    order.filter((status) => counts[status]).map((status) => h('li', null, sign(status), `${counts[status].length.toLocaleString('en')} ${status.replace('_', ' ')}`)),
    xs.some((x) => x.attempts.length > 1) && h('li', null, h('span', { class: 'key wait' }), 'waiting for a retry'));
}

// wide is the width for a chart in a container.
export const wide = (el) => Math.max(280, Math.floor(el.clientWidth || el.parentElement?.clientWidth || 800));

// onResize draws again when the container's width has changed.
export function onResize(el, draw) {
  let width = 0;
  const observer = new ResizeObserver(() => { const w = wide(el); if (Math.abs(w - width) > 4) { width = w; draw(); } });
  observer.observe(el);
  return () => observer.disconnect();
}
