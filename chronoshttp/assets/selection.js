// Text that the user has selected stays selected when a page draws it anew.

function textsIn(node) {
  const walker = document.createTreeWalker(node, NodeFilter.SHOW_TEXT); const texts = [];
  while (walker.nextNode()) texts.push(walker.currentNode);
  return texts;
}

// nameOf identifies a row of a table or list, wherever new rows push it.
export function nameOf(row) {
  const head = row.cells?.[0] ?? row;
  return head.querySelector('[data-key]')?.dataset.key ?? head.querySelector('time')?.dateTime ?? head.textContent;
}

const findRow = (nodes, name) => nodes.flatMap((node) => [...node.querySelectorAll?.('tr, li') ?? []]).find((row) => nameOf(row) === name);

// placeOf describes one end of a selection without its nodes: by its row, and by its text and that text's position in the row.
function placeOf(container, text, offset) {
  const closest = text.parentElement.closest('tr, li'); const row = container.contains(closest) ? closest : null;
  return { row: row && nameOf(row), inTable: Boolean(row?.cells), index: textsIn(row ?? container).indexOf(text), data: text.data, offset };
}

// pointAt returns the node and offset of a place: in the nearest equal text, or else in the text that has taken its position.
function pointAt(container, { row, index, data, offset }) {
  const scope = row === null ? container : findRow([container], row);
  const texts = scope ? textsIn(scope) : [];
  const [nearest = index] = [...texts.keys()].filter((i) => texts[i].data === data).sort((a, b) => Math.abs(a - index) - Math.abs(b - index));
  return texts[nearest] && [texts[nearest], Math.min(offset, texts[nearest].length)];
}

// selectionIn notes the ends of the selection that are in a container. It returns null if there is none.
export function selectionIn(container) {
  const selection = getSelection();
  if (selection.isCollapsed) return null;
  const range = selection.getRangeAt(0);
  if (!range.intersectsNode(container)) return null;
  const texts = textsIn(container).filter((text) => range.intersectsNode(text)); const first = texts[0]; const last = texts.at(-1);
  if (!first) return null;
  const start = container.contains(range.startContainer) && placeOf(container, first, first === range.startContainer ? range.startOffset : 0);
  const end = container.contains(range.endContainer) && placeOf(container, last, last === range.endContainer ? range.endOffset : last.length);
  return (start || end || null) && {
    // losesRow reports whether new nodes lack a table's row in which the selection begins or ends.
    losesRow: (nodes) => [start, end].some((place) => place.inTable && !findRow(nodes, place.row)),
    restore() {
      const from = start ? pointAt(container, start) : [range.startContainer, range.startOffset];
      const to = end ? pointAt(container, end) : [range.endContainer, range.endOffset];
      if (from && to) selection.setBaseAndExtent(...from, ...to);
    },
  };
}

// A browser keeps the selection when the user presses a button, but a list must then show the result.
addEventListener('click', (e) => { if (e.target.closest?.('button, select') && !getSelection().isCollapsed) getSelection().removeAllRanges(); }, true);
