// The keyboard's focus stays in its place when a page draws that anew.

import { nameOf } from './selection.js';

const rows = 'tbody tr, li, [data-job]';
const controls = 'a[href], button, input, select, textarea, summary, [tabindex]';

// named lists elements by names that tell them apart. Equal ones are numbered.
function named(elements, name) {
  const seen = new Map();
  return new Map(elements.map((el) => {
    const text = name(el); const n = seen.get(text) ?? 0;
    seen.set(text, n + 1);
    return [`${n} ${text}`, el];
  }));
}

const nameIn = (all, el) => [...all].find(([, other]) => other === el)?.[0];

// rowsOf names a row with its table, because two tables of a page may have the same execution.
const rowsOf = (container) => named([...container.querySelectorAll(rows)], (row) => `${row.closest('table')?.caption?.textContent} ${nameOf(row)}`);

// rowOf returns the row of an element, or else the container.
function rowOf(el, container) {
  const row = el.closest(rows);
  return row && container.contains(row) ? row : container;
}

const controlsOf = (row, container) => named([...row.querySelectorAll(controls)].filter((el) => rowOf(el, container) === row),
  (el) => el.dataset.key ?? (el.id || `${el.localName} ${el.getAttribute('href') ?? el.getAttribute('aria-label') ?? el.textContent}`));

// takes reports whether an element has accepted the focus. A hidden or disabled one does not.
function takes(el) {
  el?.focus({ preventScroll: true });
  return document.activeElement === el;
}

// restsOn gives the focus to an element that is no control. Tab goes on from there.
function restsOn(el) {
  if (!el.hasAttribute('tabindex')) {
    el.tabIndex = -1;
    el.addEventListener('blur', () => { if (document.activeElement !== el) el.removeAttribute('tabindex'); }, { once: true });
  }
  return takes(el);
}

// enters prefers a link: a key that was meant for one button must not press another.
const enters = (row) => Boolean(row) && (takes(row.querySelector('a[href]')) || restsOn(row));

function isInView(el) {
  const { top, bottom } = el.getBoundingClientRect();
  return bottom > 0 && top < innerHeight;
}

// noteFocus returns a function that gives the focus back after a container has got new content: to the same control, or else
// to its row, or else to the nearest row that is left. It returns null if the focus is elsewhere.
export function noteFocus(container) {
  const active = document.activeElement;
  if (active === container || !container.contains(active)) return null;
  const row = rowOf(active, container); const name = nameIn(controlsOf(row, container), active);
  const before = row === container ? new Map() : rowsOf(container); const names = [...before.keys()]; const index = [...before.values()].indexOf(row);
  const staysInView = active.matches(':focus-visible') && isInView(active);

  function inRows() {
    const after = rowsOf(container); const same = after.get(names[index]);
    if (same) return takes(controlsOf(same, container).get(name)) || enters(same);
    const neighbor = [...names.slice(index + 1), ...names.slice(0, index).reverse()].find((other) => after.has(other));
    return enters(after.get(neighbor) ?? [...after.values()].at(Math.min(index, after.size - 1)));
  }

  return () => {
    const isPlaced = takes(active) || (row === container ? takes(controlsOf(container, container).get(name)) : inRows());
    if (isPlaced && staysInView) document.activeElement.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    for (let el = container; !isPlaced && el && !restsOn(el);) el = el.parentElement;
  };
}
