// What a phone folds, so that the first result of a list is on its first screen.

import { h } from './dom.js';

// unfolder returns the button that shows and hides a part on a phone. A wider screen has the part, and not the button.
export function unfolder(part, ...label) {
  part.classList.add('phone-fold');
  const toggle = () => button.setAttribute('aria-expanded', part.classList.toggle('unfolded'));
  const button = h('button', { type: 'button', class: 'unfold', 'aria-expanded': String(part.classList.contains('unfolded')), on: { click: toggle } }, label);
  return button;
}
