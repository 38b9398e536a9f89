// The search of a page: its field, and what has exactly that name.

import { executionsHref, h, swap } from './dom.js';
import { get, query } from './api.js';

// executionsNamed leads to the triggers whose group or key is what somebody searches for, such as an order.
async function executionsNamed(text) {
  if (!text || new TextEncoder().encode(text).length > 256) return [];
  return Promise.all(['group', 'key'].map(async (name) => {
    const { items } = await get(`/executions${query({ [name]: text, limit: 1 })}`);
    return items.length > 0 && h('p', { class: 'notice' }, h('a', { href: executionsHref({ [name]: text }), 'data-key': name }, `Show the executions with the ${name} ${text}`));
  }));
}

// searchBox returns the field of a search, and the node for its results. The text lives in the address as q, so that
// Back returns to it. The page calls update with its own, and stop when it is left; changed tells it of a new text.
export function searchBox(changed) {
  let timer; let turn = 0;
  const address = () => new URLSearchParams(location.hash.split('?').slice(1).join('?'));
  const results = h('div', { id: 'results' });
  const field = h('input', {
    type: 'search', id: 'search', placeholder: 'job, group or key', autocomplete: 'off', value: address().get('q') || '',
    on: { input: () => { remember(); clearTimeout(timer); timer = setTimeout(changed, 250); } },
  });
  const text = () => field.value.trim();

  function remember() {
    history.replaceState(null, '', `${location.hash.split('?')[0] || '#/'}${query({ ...Object.fromEntries(address()), q: text() })}`);
  }

  async function update() {
    const mine = ++turn;
    const named = await executionsNamed(text());
    if (mine === turn) swap(results, named);
  }

  return { field, results, text, update, stop: () => clearTimeout(timer) };
}
