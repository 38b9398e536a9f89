// The notices above every page while what it shows may be out of date.

import { h, swap, when } from './dom.js';

// notice returns a function that shows its text, or hides it if there is none.
function notice(id) {
  const node = h('div', { id, class: 'notice warn stale', role: 'status', hidden: true });
  return (parts) => {
    if (!node.isConnected) document.getElementById('main').before(node);
    node.hidden = !parts;
    swap(node, parts && h('p', null, h('strong', null, 'This is not current. '), parts));
  };
}

const ofLeader = notice('stale'); const ofServer = notice('unanswered');

// noteStale is for a node that has lost its leader, and so knows only the past.
export const noteStale = (st) => ofLeader(st.stale && [`${st.node} has no contact with a leader`,
  st.last_contact ? [', and shows what it knew ', when(st.last_contact, false), '. '] : ', and shows what it had stored. ', h('a', { href: '#/cluster' }, 'See the cluster')]);

// noteUnanswered is for a page that cannot read. why is empty if it can, and readAt is when it did last.
export const noteUnanswered = (why, readAt) => ofServer(why && [`${why}. `, readAt && ['The page shows what it read ', when(readAt, false), ', and keeps trying.']]);
