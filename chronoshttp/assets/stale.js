// The notice above every page while the node that answers has lost its leader, and so knows only the past.

import { h, swap, when } from './dom.js';

const node = h('div', { id: 'stale', class: 'notice warn stale', role: 'status', hidden: true });

export function noteStale(st) {
  if (!node.isConnected) document.getElementById('main').before(node);
  node.hidden = !st.stale;
  swap(node, st.stale && h('p', null, h('strong', null, 'This is not current. '), `${st.node} has no contact with a leader`,
    st.last_contact ? [', and shows what it knew ', when(st.last_contact, false), '. '] : ', and shows what it had stored. ', h('a', { href: '#/cluster' }, 'See the cluster')));
}
