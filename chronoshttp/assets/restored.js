// What the pages say about the restore of a backup.

import { at, executionsHref, h, localTime, now, plural } from './dom.js';
import { toneOfCodes } from './findings.js';

const loudFor = 24 * 3_600_000; // afterwards only the page of the cluster mentions a restore

// endedByHref returns the address of the executions that a restore has ended. They all end at the time of the restore.
function endedByHref(r, stage, status) {
  const local = (ms) => localTime(new Date(ms));
  return executionsHref({ stage, status, ended: 'between', from: local(Date.parse(r.at)), to: local(Date.parse(r.at) + 1000) });
}

// restoreText says which backup was restored, and what is lost.
export const restoreText = (r) => [
  'The backup of ', at(r.backup), ' was restored at ', at(r.at), '. ',
  r.complete ? 'It is the last one of a clean stop, and has all acknowledged calls. '
    : ['Triggers, edits and results that came after ', r.repeat_from === r.backup ? 'it' : at(r.repeat_from), ' may be lost. '],
  r.missed > 0 && [h('a', { href: endedByHref(r, 'other', 'missed'), 'data-key': 'restore missed' }, `${plural(r.missed, 'run')} missed`), '. '],
  r.lost > 0 && [h('a', { href: endedByHref(r, 'failed', 'lost'), 'data-key': 'restore lost' }, `${plural(r.lost, 'unfinished execution')} lost`), '.'],
];

// notOwedNote is for a list of what needs a repair. That lacks what a restore has ended, because a repair of all could run it twice.
export const notOwedNote = (r) => r?.missed + r?.lost > 0 && h('p', { class: 'faint remark', id: 'not-owed' },
  'This list lacks what a restore has ended, because that may have run after the backup. ', restoreText(r));

// needsLook reports whether a restore of the last day has left something out.
const needsLook = (r) => Boolean(r) && (!r.complete || r.missed > 0 || r.lost > 0) && now() - Date.parse(r.at) < loudFor;

export const restoreNotice = (r, findings) => needsLook(r) && h('p', { class: `notice ${r.complete ? 'warn' : toneOfCodes(findings, 'restored')}` }, restoreText(r));
