// Deployments and changes, as marks in a graph and as lines below it.

import { clock, h, swap, when } from './dom.js';
import { get, query } from './api.js';

const bound = 100; // changes that are read
const listed = 2;
const flagWidth = 14; // pixels

const changeText = (c) => `${c.kind} ${c.job}`;

export async function readMarks(from) {
  const page = await get(`/changes${query({ limit: bound })}`);
  const items = page.items.filter((c) => Date.parse(c.at) >= Date.parse(from));
  return { items, more: items.length === bound };
}

// placeMarks puts a flag at the time of each change. Changes that are too near to tell apart share one.
export function placeMarks(node, plot, changes) {
  const flags = [];
  for (const c of changes) {
    const x = plot.valToPos(Date.parse(c.at), 'x');
    if (flags.length > 0 && flags.at(-1).x - x < flagWidth) flags.at(-1).changes.push(c); else flags.push({ x, changes: [c] });
  }
  swap(node, flags.map((flag) => {
    const text = flag.changes.slice(0, 8).map((c) => `${clock(new Date(c.at), false)} ${changeText(c)}`).join('\n') + (flag.changes.length > 8 ? '\n…' : '');
    const link = h('a', { href: '#/changes', class: 'flag', title: text, 'aria-label': text, tabindex: -1 });
    link.style.left = `${plot.bbox.left / uPlot.pxRatio + flag.x}px`;
    return link;
  }));
}

// markList names the newest changes of a period.
export function markList({ items, more }, remark) {
  return h('div', { class: 'marks', id: 'marks' },
    h('ul', { 'aria-label': 'Newest changes' }, items.slice(0, listed).map((c) => h('li', null, h('span', { class: 'key flagkey' }), when(c.at, false), h('span', { class: 'what' }, changeText(c)))),
      !items.length && h('li', { class: 'faint' }, `No changes in this period. ${remark}`)),
    h('a', { href: '#/changes', 'data-key': 'changes', title: more && `Only the newest ${bound} have marks.` }, items.length > listed ? `All ${items.length}${more ? '+' : ''} changes` : 'All changes'));
}
