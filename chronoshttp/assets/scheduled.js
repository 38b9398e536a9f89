// Jobs that run by a schedule as a table: when they run, and how they have run.

import { absolute, at, count, executionHref, h, jobLink, kindHref, markOf, path, plural, span, table, when } from './dom.js';
import { get, query } from './api.js';
import { lasted } from './charts.js';
import { failedIn } from './failure_counts.js';
import { about, findingMark, isFirstOfItsSort } from './findings.js';
import { failed, isLarge } from './numbers.js';
import { statusText } from './status.js';

const namedAtMost = 40; // jobs in the address of a request

// readScheduled reads the scheduled jobs that findings name, and others up to a limit. Of a large kind, one example is enough.
export async function readScheduled(findings, kinds, limit) {
  const named = findings.filter((f) => f.subject.job && (!isLarge(f.subject.kind, kinds) || isFirstOfItsSort(f, findings)));
  const first = [...new Set(named.map((f) => f.subject.job))].slice(0, namedAtMost);
  const scheduled = await get(`/jobs:scheduled${query({ first, limit: Math.max(limit, first.length) })}`);
  await Promise.all(scheduled.items.map((job) => addMarkedRun(job, findings)));
  return scheduled;
}

const shownRuns = 7;

// addMarkedRun puts the run behind a job's mark among its last runs. Those of other customers would otherwise hide it.
async function addMarkedRun(job, findings) {
  const id = about(findings, 'job', job.id)[0]?.subject.execution;
  if (!id || job.runs.some((x) => x.id === id)) return;
  const x = await get(`/executions/${path(id)}`).catch((e) => { if (![403, 404].includes(e.status)) throw e; });
  if (x) job.runs = [...job.runs.slice(0, shownRuns - 1), x];
}

// findingsOf returns the findings of a job's row. A job with schedules of groups also stands for its kind.
const findingsOf = (job, findings) => [...about(findings, 'job', job.id), ...about(findings, 'kind', job.kind).filter((f) => job.schedules > 0 && !f.subject.job)];

// figuresOf stands in for the row of a kind. Its failures are left out if they may be those of another job.
function figuresOf(kind) {
  const failures = kind?.jobs === 1 ? failed(kind.last_hour) : 0;
  const text = [kind?.backlog > 0 && `backlog ${count(kind.backlog)}`, kind?.held > 0 && `${count(kind.held)} held`, kind?.retrying > 0 && `${count(kind.retrying)} to retry`,
    failures > 0 && `${count(failures)} ${failedIn('1h')}`].filter(Boolean).join(', ');
  return text && [' · ', h('a', { href: kindHref(kind.name) }, text)];
}

const faint = (...text) => h('span', { class: 'faint' }, text);

function runMark(x) {
  const kind = x.stage === 'retrying' ? 'retrying' : x.status;
  const text = `${absolute(new Date(x.due))}: ${statusText(x)}${x.count > 1 ? `, ${plural(x.count, 'due time')}` : ''}`;
  return h('a', { href: executionHref(x.id), class: `chip ${kind}`, title: text, 'aria-label': text, 'data-key': `run ${x.id}` }, markOf(kind));
}

// lastRun describes the run that is under way, or else the one that has ended last.
function lastRun({ runs, last_status: status, last_end: end }) {
  const current = runs.findLast((x) => !x.final);
  if (current) return faint(`${statusText(current)}, due `, when(current.at || current.due, false));
  if (!status) return faint('no run yet');
  const last = runs.find((x) => x.ended_at === end && lasted(x) !== null);
  return faint(`${statusText({ status })} `, when(end, false), last && `, took ${span(lasted(last))}`);
}

function next(job) {
  if (job.paused) return job.paused_until ? faint('paused until ', at(job.paused_until)) : faint('paused');
  if (!job.next_due) return faint('no due time');
  return [when(job.next_due, false), job.next_is_bound && faint(' or sooner'), job.skips_next && faint(', will be skipped')];
}

export const scheduledTable = (jobs, findings, kinds = []) => table('Scheduled jobs, those that need attention first',
  ['Scheduled job', { name: 'Schedule', class: 'bare' }, { name: 'Last runs', class: 'bare' }, { name: 'Next', class: 'right' }],
  jobs.map((job) => [
    [jobLink(job.id), ' ', findingMark(findingsOf(job, findings))],
    h('div', { class: 'words' }, [job.schedule_in_words, job.schedules && plural(job.schedules, 'group schedule')].filter(Boolean).join(', and '),
      job.schedules > 0 && figuresOf(kinds.find((k) => k.name === job.kind))),
    h('div', { class: 'runs' }, h('span', null, job.runs.toReversed().map(runMark)), lastRun(job)), next(job),
  ]), { class: 'kinds brief scheduled' });
