// What a pause has skipped. The message stays until the user closes it, because nothing else selects exactly these runs.

import { executionHref, executionsHref, h, plural } from './dom.js';

// showSkipped takes the answers to some resumes, and the group if one was resumed.
export function showSkipped(jobs, group) {
  const line = ({ id, skipped: s }) => h('p', null, `The pause of ${group ?? id} has skipped ${s.count_is_floor ? 'over ' : ''}${plural(s.count, 'run')}. `,
    s.count > (s.excused ?? 0) && h('a', { href: executionsHref({ stage: 'other', status: 'skipped', never_ran: true, job: id, group, due_from: s.from, due_to: s.to, since: s.ended_from }), on: { click: follow } }, 'Run or dismiss'),
    s.excused > 0 && h('span', null, ` Nothing is owed for ${s.excused === s.count ? 'the pause' : `${s.excused} of them`}. To run that anyway, open`,
      s.excused_ids.map((record) => h('span', null, ' ', h('a', { href: executionHref(record) }, record)))));
  const lines = jobs.filter((job) => job.skipped).map(line);
  const node = h('div', { class: 'toast warn after-pause' }, lines, h('button', { type: 'button', class: 'small', on: { click: () => node.remove() } }, 'Close'));
  function follow() { if (lines.length === 1) node.remove(); }
  if (lines.length) document.getElementById('toasts').append(node);
}
