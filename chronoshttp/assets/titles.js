// A touch screen shows no tooltip, so a tap shows its text. A link needs none, because its page has the facts.

import { h, setText } from './dom.js';

const note = h('div', { id: 'title-note', popover: 'auto', role: 'status' });
document.body.append(note);

const titleOf = (el) => el.closest('[title]')?.title || el.querySelector(':scope > title')?.textContent;

let byMouse = false; // Safari calls a tap's click that of a mouse
addEventListener('pointerdown', (e) => { byMouse = e.pointerType === 'mouse'; }, true);
addEventListener('click', (e) => {
  const text = !byMouse && !e.target.closest('a, button, summary, dialog') && titleOf(e.target);
  if (!text) return;
  setText(note, text);
  note.classList.toggle('above', e.target.getBoundingClientRect().top > innerHeight / 2 || e.target.matches('input')); // clear of the finger and of a keyboard
  note.showPopover();
});
addEventListener('hashchange', () => note.hidePopover());
