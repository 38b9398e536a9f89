// A notable change in words, for the page of changes and for the marks of graphs.

import { count, plural } from './dom.js';

// jobsText names the jobs of a change, as far as it knows them.
function jobsText({ jobs = [], more_jobs: more, count: n }) {
  return jobs.length === 1 && !more ? jobs[0] : plural(more ? n : jobs.length, 'job');
}

const groupText = (c) => (c.group ? `the group ${c.group}` : 'a group');
export const inAllJobs = (c) => (['group.paused', 'group.resumed'].includes(c.kind) && c.selection ? ' in all jobs' : '');
const executions = (verb) => (c) => `${verb} ${plural(c.count, 'execution')}${c.group ? ` of ${groupText(c)}` : ''}`;

// isScheduleEdit reports whether the selection of a change has the old and the new schedule of a group.
export const isScheduleEdit = (c) => c.kind === 'group.scheduled' && Boolean(c.group && c.selection);

const texts = {
  deployed: (c) => `Deployed ${c.release}`,
  declared: (c) => `Declared ${plural(c.count, 'change')} of the jobs of ${c.owner === 'program' ? 'the program' : c.owner || 'a program'}`,
  'jobs.edited': (c) => (c.jobs?.length === c.count && !c.more_jobs ? `Edited ${jobsText(c)}` : `${plural(c.count, 'edit')} of ${c.more_jobs ? 'jobs' : jobsText(c)}`),
  'jobs.deleted': (c) => `Deleted ${jobsText(c)}`,
  'jobs.paused': (c) => `Paused ${jobsText(c)}${c.actor === 'chronos' ? ' after failures' : ''}`,
  'jobs.resumed': (c) => `Resumed ${jobsText(c)}`,
  'jobs.triggered': (c) => `Triggered ${jobsText(c)} by hand${c.group ? `, for ${groupText(c)}` : ''}${!c.more_jobs && c.count > c.jobs?.length ? ` (${plural(c.count, 'execution')})` : ''}`,
  'jobs.skipped': (c) => `Asked to skip the next run of ${jobsText(c)}`,
  'jobs.unskipped': (c) => `Took back the skip of ${jobsText(c)}`,
  'group.paused': (c) => `Paused ${groupText(c)}${inAllJobs(c)}`,
  'group.resumed': (c) => `Resumed ${groupText(c)}${inAllJobs(c)}`,
  'group.scheduled': (c) => (isScheduleEdit(c) ? `Changed the schedule of ${groupText(c)}` : `Scheduled ${c.selection ? plural(c.count, 'group') : groupText(c)}`),
  'group.unscheduled': (c) => `Unscheduled ${groupText(c)}`,
  'executions.canceled': executions('Canceled'),
  'executions.redriven': (c) => `${executions('Ran')(c)} again`,
  'executions.retried': (c) => `${executions('Retried')(c)} early`,
  'executions.dismissed': executions('Dismissed'),
  'executions.moved': (c) => `${executions('Moved')(c)} to another time`,
  'executions.signaled': (c) => `Sent ${plural(c.count, 'signal')}`,
  'backfill.started': (c) => `Backfilled ${plural(c.count, 'execution')}`,
  'backfill.canceled': (c) => `Canceled ${plural(c.count, 'execution')} of a backfill`,
  erased: (c) => `Erased ${c.selection || 'data'} with ${plural(c.count, 'execution')}`,
  restored: () => 'Restored a backup',
  recovered: () => 'Recovered the cluster',
};

// changeText says what an item of changes:notable has done, without who did it.
export const changeText = (c) => texts[c.kind]?.(c) ?? `${c.kind}: ${count(c.count)}`;
