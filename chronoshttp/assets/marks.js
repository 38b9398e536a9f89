// Deployments and changes, as marks in a graph and as lines below it.

import { clock, day, h, plural, swap, when } from './dom.js';
import { get, query } from './api.js';
import { changeText } from './change_text.js';

const bound = 100; // changes that are read
const flagWidth = 14; // pixels

const inWords = (c) => `${changeText(c)}${c.actor && c.actor !== 'chronos' ? `, by ${c.actor}` : ''}${c.folded ? `, after ${plural(c.folded, 'similar change')}` : ''}`;

const isMajor = (c) => ['deployed', 'restored', 'recovered'].includes(c.kind);

// upTo returns the address of the list of changes that ends with a given change.
const upTo = ({ at }) => `#/changes${query({ until: `${day(new Date(at))}T${clock(new Date(at), false)}` })}`;

export async function readMarks(from) {
  const page = await get(`/changes:notable${query({ from, fold: true, limit: bound })}`);
  return { items: page.items, more: Boolean(page.next_cursor) };
}

// placeMarks puts a flag at the time of each change. Changes that are too close to tell apart share a flag.
export function placeMarks(node, plot, changes) {
  const flags = [];
  for (const c of changes) {
    const x = plot.valToPos(Date.parse(c.at), 'x');
    if (flags.length > 0 && flags.at(-1).x - x < flagWidth) flags.at(-1).changes.push(c); else flags.push({ x, changes: [c] });
  }
  const drawn = flags.map((flag) => `${Math.round(flag.x)} ${flag.changes.map(inWords)}`).join();
  if (node.dataset.drawn === drawn) return; // a title that somebody reads stays open
  node.dataset.drawn = drawn;
  swap(node, flags.map((flag) => {
    const text = flag.changes.slice(0, 8).map((c) => `${clock(new Date(c.at), false)} ${inWords(c)}`).join('\n') + (flag.changes.length > 8 ? '\n…' : '');
    const link = h('a', { href: upTo(flag.changes[0]), class: `flag${flag.changes.some(isMajor) ? '' : ' minor'}`, title: text, 'aria-label': text, tabindex: -1 });
    link.style.left = `${plot.bbox.left / uPlot.pxRatio + flag.x}px`;
    return link;
  }));
}

// markList names two changes of a period: the newest, and the newest major one or else the second newest.
export function markList({ items, more }) {
  const listed = [...new Set([items[0], items.find(isMajor), items[1]].filter(Boolean))].slice(0, 2);
  const line = (c) => h('li', null, h('span', { class: `key flagkey${isMajor(c) ? '' : ' minor'}` }), when(c.at, false), h('span', { class: 'what', title: inWords(c) }, inWords(c)));
  return h('div', { class: 'marks', id: 'marks' },
    h('ul', { 'aria-label': 'Newest changes' }, listed.map(line), !items.length && h('li', { class: 'faint' }, 'No deployment or change in this period'),
      more && h('li', { class: 'faint' }, `Only the newest ${bound} have marks.`)),
    h('a', { href: '#/changes', 'data-key': 'changes' }, 'All changes'));
}
