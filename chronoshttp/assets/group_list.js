// The groups in which executions wait, across jobs.

import { complainIn, empty, h, swap } from './dom.js';
import { pageParams } from './address.js';
import { allJobsPausesCard } from './group_pause.js';
import { groupsCard, readGroups } from './groups.js';
import { kindLink } from './kinds.js';

const bound = 100;

export function groupsPage() {
  const kind = pageParams().get('kind');
  const error = h('div'); const none = h('div');
  const again = () => update().catch(complainIn(error));
  const groups = groupsCard(kind, again, bound); const paused = allJobsPausesCard(again);

  async function update() {
    const [lists] = await Promise.all([readGroups(kind, bound), paused.update()]);
    swap(error);
    groups.show(lists);
    swap(none, !lists.largest.length && empty('No execution waits in a group', ['What waits for a node or a slot is on the page of ', h('a', { href: '#/cluster' }, 'the cluster'), '.']));
  }
  return { title: 'Groups', error, update, node: h('div', null, h('h1', null, 'Groups', kind && [' of ', kindLink(kind)]), error, paused.node, groups.node, none) };
}
