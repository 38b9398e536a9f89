// The page on which a user repairs a finding.

import { executionHref, executionsHref, groupHref, jobHref, kindHref, localTime } from './dom.js';
import { isLarge } from './numbers.js';

const ofJob = ({ job }, view) => (job ? ['See the job', jobHref(job)] : ['See the jobs', `#/jobs?view=${view}`]);
const ofGroup = ({ job, group }) => (group ? ['See the group', groupHref(group)] : ofJob({ job }, 'unfinished'));
const ofKind = ({ kind }) => kind && ['See the handler', kindHref(kind)];

// ofSubject leads to the narrowest thing that a finding names. That also serves the codes of a newer release.
function ofSubject(subject) {
  if (subject.execution) return ['See the execution', executionHref(subject.execution)];
  if (subject.job) return ofGroup(subject);
  return ofKind(subject) || ['See the cluster', '#/cluster'];
}

// filterOf returns the filter for the selection of a repair. The page takes one status, and its stage stands for several.
// An address drops false, so expired becomes a text.
const filterOf = ({ status = [], ended_from: since, error_group: error, expired, ...same }) => ({
  ...same, since, error, status: status.length === 1 && status[0], expired: expired?.toString(),
});

// repairOf returns the label and the address of a finding's link. kinds are those of /kinds, as far as they are known.
export function repairOf({ code, subject, since, selection }, kinds) {
  const scope = isLarge(subject.kind, kinds) ? { kind: subject.kind } : { job: subject.job };
  // Without a selection, nothing says whether the work has expired, so the link advises nothing.
  const ended = (filter) => ['See the executions', executionsHref({ ...filter, ended: 'between', from: localTime(new Date(since)) })];
  // A finding counts no dismissed failures, and owed leaves them out of the list.
  const inStage = (stage) => (selection ? [selection.expired ? 'Dismiss' : 'Repair or dismiss', executionsHref({ ...filterOf(selection), stage, ...(stage === 'failed' && !selection.status && { owed: true }) })] : ended({ ...scope, stage }));
  switch (code) {
    case 'failing': return subject.job && !subject.execution ? ofJob(subject) : inStage('failed');
    case 'dropped': return inStage('other');
    case 'overloaded': return ofJob(subject, 'unfinished');
    case 'stalled': return ['See what waits', executionsHref({ ...scope, stage: 'waiting' })];
    case 'restore-left-out': return ended({});
    case 'attempts-failing': return ['See the retries', executionsHref({ ...scope, stage: 'retrying' })];
    case 'parallel-full': return ['See what runs', executionsHref({ job: subject.job, stage: 'running' })];
    case 'hung': case 'schedule-blocked': case 'blocked': return subject.job ? ofSubject(subject) : ofJob(subject, 'unfinished');
    case 'groups-paused': case 'group-behind': return ofGroup(subject);
    case 'paused': case 'paused-by-failure': return ofJob(subject, 'paused');
    case 'restore-held': return ofJob({}, 'paused');
    case 'overdue': return ofJob(subject, 'overdue');
    case 'incomplete': return ofJob({}, 'failing');
    case 'slower': case 'behind': return ofKind(subject) || ofSubject(subject);
    case 'nobody': case 'trouble': return ofSubject({}); // a job in trouble may not be stored
    default: return ofSubject(subject);
  }
}
