// Single figures in boxes, and those that describe the scheduler.

import { count, h, plural, span, when } from './dom.js';
import { toneOfCodes } from './findings.js';
import { heldText } from './held.js';
import { ageOf } from './numbers.js';

export function tile(name, value, more, kind) {
  return h('div', { class: `tile ${kind || ''}` }, h('div', { class: 'name' }, name), h('div', { class: 'value' }, value), more && h('div', { class: 'faint' }, more));
}

const warningNames = { other_cluster: 'two clusters', unreachable: 'blocked port', no_spare_voter: 'no spare voter', no_room: 'no room', not_purged: 'erased data is left' };

// otherCodes has the findings that may report a warning in place of its own.
const otherCodes = { no_spare_voter: 'node-down', no_room: 'disk-full' };

export const toneOfWarning = ({ kind }, findings) => toneOfCodes(findings, kind.replaceAll('_', '-'), otherCodes[kind]);

// statusTiles takes the answers of /cluster and of holdsIn.
export function statusTiles(st, holds, findings) {
  const tone = (...codes) => toneOfCodes(findings, ...codes);
  const active = st.clustered ? st.members.reduce((n, m) => n + m.attempts, 0) : st.attempts;
  const due = st.waiting.reduce((n, w) => n + w.count, 0);
  const held = Math.min(due, holds.count); const waiting = due - held;
  const age = Math.max(0, ...st.waiting.map(ageOf));
  const nobody = st.waiting.some((w) => w.nobody);
  const trouble = Object.keys(st.trouble || {}).length;
  return [
    tile('Due next', when(st.next_due), null),
    st.stale ? tile('Running', 'unknown') : tile('Running', String(active), st.clustered ? `on ${plural(st.members.filter((m) => m.capacity > 0 && !m.expired && !m.removed).length, 'node')}` : `on ${st.node}`),
    !st.partial && tile('Backlog', count(waiting), nobody ? `no node can run ${waiting === 1 ? 'it' : 'some of them'}` : held > 0 ? `and ${heldText(held)}` : age > 0 && `the oldest for ${span(age)}`, nobody ? tone('nobody') : ''),
    tile('Leader', st.clustered ? st.leader || 'none' : st.node, st.clustered ? `term ${st.term}` : 'a single process', st.clustered && !st.leader ? tone('no-leader') : ''),
    ...(st.warnings || []).map((w) => tile('Cluster', warningNames[w.kind], h('a', { href: '#/cluster' }, 'what to do'), toneOfWarning(w, findings))),
    st.error && tile('Stopped', 'yes', st.error, tone('scheduler-error')),
    st.disk_full && tile('Disk', 'full', st.ready ? 'new work is refused' : 'writes are refused', tone('disk-full', 'no-room')),
    st.backup && tile('Newest backup', st.backup.newest ? when(st.backup.newest, false) : 'none', st.backup.taken ? 'another scheduler has taken the store; see the log' : st.backup.failing ? 'backups fail; see the log' : st.backup.overdue ? 'newer changes have none' : null,
      st.backup.overdue || st.backup.taken || st.backup.failing ? tone('backup-overdue', 'backup-taken') : ''),
    st.overdue > 0 && tile('Overdue', plural(st.overdue, 'job'), 'no success in time', tone('overdue', ...findings.filter((f) => f.subject.job).map((f) => f.code))), // its cause may have the alarm
    trouble > 0 && tile('Cannot go on', plural(trouble, 'job'), null, tone('trouble')),
    !st.running && tile('Runs jobs', 'no', `Scheduler.Run does not run on ${st.node}`, tone('not-running')),
  ].filter(Boolean);
}
