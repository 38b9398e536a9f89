// The search for a job, group, key or execution, and the way to the searches in errors and payloads.

import { executionHref, executionsHref, groupHref, h, jobHref, jobLink, swap } from './dom.js';
import { pageParams, setPageParams } from './address.js';
import { get, may, query } from './api.js';
import { countInErrors, errorOffer } from './error_search.js';
import { jobsHref } from './kinds.js';

const search = (q, exact) => get(`/search${query({ q, exact })}`);

// searchable names what the user can search for.
export const searchable = () => (may('payload') ? 'job, group, key, ID, error or payload' : 'job, group, key, ID or error');

async function keyHref(key) {
  const { items } = await get(`/executions${query({ key, limit: 2 })}`);
  return items.length === 1 ? executionHref(items[0].id) : executionsHref({ key });
}

// destination returns the page of the only thing with a name. A text that is no part of a name is searched in payloads,
// where the page also counts the errors that have it, or else in errors. If there is a choice, it returns nothing.
async function destination(text) {
  const found = await search(text, true);
  const pages = [found.job && jobHref(text), found.execution && executionHref(text), found.group && groupHref(text), found.key && await keyHref(text)].filter(Boolean);
  if (pages.length === 1) return pages[0];
  if (pages.length > 1) return null;
  const [{ groups }, jobs] = await Promise.all([search(text), get(`/jobs${query({ q: text, limit: 1 })}`)]);
  if (groups.length || jobs.items.length) return null;
  if (may('payload')) return executionsHref({ payload: text });
  return (await countInErrors(text)).count > 0 && executionsHref({ text });
}

// followSearch goes where the text of a field leads. The list of jobs shows a choice, and also an error of the search.
export async function followSearch(field) {
  const text = field.value.trim();
  const href = text && await destination(text).catch(() => null);
  if (!field.isConnected || field.value.trim() !== text) return; // the user has gone on
  if (href || !location.hash.startsWith('#/jobs')) location.hash = href || jobsHref({ q: text });
}

const groupLink = (name, text = name) => h('a', { href: groupHref(name), 'data-key': `group ${name}` }, text);

const exactMatches = (found, text) => [
  found.job && ['Open the job ', jobLink(text)],
  found.execution && h('a', { href: executionHref(text), 'data-key': 'execution' }, `Open the execution ${text}`),
  found.group && groupLink(text, `Open the group ${text}`),
  found.key && h('a', { href: executionsHref({ key: text }), 'data-key': `key ${text}` }, `Show the executions with the key ${text}`),
].filter(Boolean).map((link) => h('p', { class: 'notice' }, link));

function similarGroups({ groups, groups_cut: cut }) {
  if (!groups.length) return cut && h('p', { class: 'faint' }, 'Not all groups were searched. A whole name always finds its group.');
  return h('p', { class: 'notice' }, groups.length === 1 ? 'Group: ' : 'Groups: ', groups.map((name, i) => [i > 0 && ', ', groupLink(name)]), cut && ' (there may be more)');
}

// The searches in errors and payloads have no index, so typing does not start them.
const payloadOffer = (text) => may('payload') && h('p', null, h('a', { href: executionsHref({ payload: text }), id: 'search-payloads', 'data-key': 'payloads' }, `Search payloads for “${text}”`));

// searchBox returns the field of a search, and the node for its results. The text lives in the address as q, so that
// Back returns to it. The page calls update whenever it refreshes, and stop when the user leaves. changed is called after the user has typed.
export function searchBox(changed) {
  let timer; let turn = 0; let shown = '';
  const exact = h('div'); const similar = h('div'); const offer = h('div');
  const field = h('input', {
    type: 'search', id: 'search', placeholder: searchable(), autocomplete: 'off', value: pageParams().get('q') || '',
    on: {
      input: () => { setPageParams({ q: text() }); clearTimeout(timer); timer = setTimeout(changed, 250); },
      keydown: (e) => { if (e.key === 'Enter' && !e.isComposing) followSearch(field); },
    },
  });
  const text = () => field.value.trim();

  // update shows each answer as it comes, so that a slow one does not hold back the exact match.
  async function update() {
    const mine = ++turn; const q = text();
    if (q !== shown) { swap(exact); swap(similar); swap(offer, q && [payloadOffer(q), errorOffer(q)]); }
    shown = q;
    if (!q) return;
    const show = async (node, isExact, draw) => {
      const found = await search(q, isExact);
      if (mine === turn) swap(node, draw(found, q));
    };
    await Promise.all([show(exact, true, exactMatches), show(similar, undefined, similarGroups)]);
  }

  const hasMatches = () => [exact, similar].some((node) => node.querySelector('a'));
  return { field, results: h('div', { id: 'results' }, exact, similar, offer), text, update, hasMatches, stop: () => clearTimeout(timer) };
}
