// The pages of a list in a card.

import { h } from './dom.js';

const pageSize = 10;

// pager keeps the place in a list. what names the items, and after is called when the user turns a page.
export function pager(what, after) {
  const cursors = []; let turn = 0; // cursors: of the pages after the first, up to the one that is shown
  const go = (label, move) => h('button', { type: 'button', class: 'small', 'aria-label': `${label} ${what}`, 'data-key': `${what} ${label}`, on: { click: () => { move(); after(); } } }, label);

  // read returns the current page, or null if a newer read has begun.
  async function read(fetchPage) {
    const mine = ++turn;
    const page = await fetchPage({ cursor: cursors.at(-1), limit: pageSize });
    if (mine !== turn) return null;
    if (page.items.length || !cursors.length) return page;
    cursors.length = 0; // the items of this page are gone
    return read(fetchPage);
  }

  const buttons = ({ next_cursor: next }) => (cursors.length > 0 || next) && h('p', { class: 'more' }, h('span', { class: 'buttons' },
    cursors.length > 0 && go('Previous', () => cursors.pop()), next && go('Next', () => { if (cursors.at(-1) !== next) cursors.push(next); })));
  return { read, buttons };
}
