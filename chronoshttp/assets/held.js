// The work that pauses hold. It is neither late nor failing, so the pages show it apart from the backlog.

import { count, groupHref, h, jobHref, jobLink, plural, swap, table, when } from './dom.js';
import { get, query } from './api.js';

const rows = 5;
const nothing = { items: [], jobs: 0, count: 0, kinds: {} };

// readHolds reads what is held, of one kind or of all. During an upgrade, a node of the last release may answer.
export const readHolds = (kind) => get(`/jobs:held${query({ kind, limit: rows })}`).catch((e) => { if ([404, 405].includes(e.status)) return nothing; throw e; });

// withHolds moves the held executions of each kind from its backlog to held.
export const withHolds = (kinds, holds) => kinds.map((k) => {
  const held = Math.min(k.backlog, Object.hasOwn(holds.kinds, k.name) ? holds.kinds[k.name] : 0);
  return { ...k, held, backlog: k.backlog - held };
});

// holdsIn is readHolds for the backlog of a status.
export const holdsIn = async (st) => (st.waiting.length ? readHolds() : nothing);

export const heldText = (n) => `${count(n)} held by a pause`;

const faint = (...text) => h('span', { class: 'faint' }, text);

function whatIsPaused({ job, group, groups }) {
  if (!groups) return jobLink(job);
  return h('div', { class: 'words' }, jobLink(job), faint(', group '), h('a', { href: groupHref(group), class: 'group', 'data-key': `held group ${job}` }, group),
    groups > 1 && [faint(' and '), h('a', { href: jobHref(job), 'data-key': `held groups ${job}` }, plural(groups - 1, 'other'))]);
}

const actorText = (actor) => (actor === 'chronos' ? 'the job itself' : actor || 'the program');

const row = (hold) => [
  whatIsPaused(hold), h('div', { class: 'words' }, actorText(hold.paused_by), hold.pause_note && faint(`: ${hold.pause_note}`)),
  when(hold.paused_at, false), hold.paused_until ? when(hold.paused_until, false) : faint('on resume'),
  h('span', { class: 'num' }, count(hold.count)),
];

// heldCard names the pauses that hold most.
export function heldCard() {
  const node = h('section', { class: 'card', id: 'held', hidden: true });
  function show({ items, jobs, count: n, count_is_floor: isFloor }) {
    node.hidden = !items.length;
    swap(node, items.length > 0 && [h('h2', null, `${isFloor ? 'At least ' : ''}${plural(n, 'execution is', 'executions are')} held by a pause`),
      table('Pauses that hold work, the largest first', ['Paused', 'By', 'Since', 'Ends', { name: 'Held', class: 'right' }], items.map(row)),
      jobs > items.length && h('p', { class: 'faint remark' }, `These are ${items.length} of ${isFloor ? 'at least ' : ''}${count(jobs)} jobs. `, h('a', { href: '#/jobs?view=paused', 'data-key': 'paused jobs' }, 'All paused jobs'))]);
  }
  return { node, show };
}
