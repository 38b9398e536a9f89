// Ends a group in all jobs: one question that lists what will end, a call for each job, and a look at what is left.

import { h, jobLink, path, plural, swap } from './dom.js';
import { most, post } from './api.js';
import { ask } from './dialog.js';
import { phasesList } from './phases.js';
import { toast } from './toast.js';

// readAll waits for this node to catch up, so that it misses no job that has just got work.
async function readAll(group) {
  const { items, first } = await most('/groups:jobs', { group, sync: true }, Infinity);
  return { jobs: items, isPartial: Boolean(first.jobs_hidden), pause: JSON.stringify(first.pause_in_all_jobs), canResume: first.can_resume };
}

// contents says what a group has in one job.
const contents = (w) => [
  w.schedule && `the schedule (${w.schedule.schedule_in_words})`, w.pause && 'the pause',
  w.unfinished > 0 && `${plural(w.unfinished, 'unfinished execution')} (${phasesList(w)})`,
  w.failed > 0 && plural(w.failed, 'failure'), w.never_ran > 0 && 'work that never ran',
].filter(Boolean).join(', ');

const labelOf = (isPartial) => (isPartial ? 'End in the jobs you can see' : 'End in all jobs');
const perJob = (lines) => h('ul', { class: 'per-job' }, lines.map(([job, ...text]) => h('li', null, job, ': ', text)));
export const afterFailureText = 'What the program does about an earlier failure goes on, such as a notice or a refund (AfterFailure).';
const hiddenText = 'You may read only some jobs. The group goes on in any others that have it.';
const pausedText = 'It stays paused in all jobs, so later work waits.';

const confirmEnd = (group, { jobs, isPartial, pause, canResume }) => ask({
  title: `End this group in ${plural(jobs.length, 'job')}?`, confirm: `End in ${plural(jobs.length, 'job')}`, dismiss: 'Close', danger: true, act: () => true,
  text: [h('span', null, 'This is for a customer who leaves. For the group ', h('code', { class: 'group' }, group), ', it ends:'),
    perJob(jobs.map((w) => [h('strong', null, w.job), contents(w), !w.can_end && h('strong', null, '. You may not end it in this job.')])),
    'It removes schedules with their payloads, cancels unfinished executions, dismisses failed and missed work, and ends pauses. The history stays.', afterFailureText,
    pause && h('strong', null, canResume && !isPartial ? 'Its pause in all jobs ends last, so later work runs.' : pausedText), isPartial && h('strong', null, hiddenText)].filter(Boolean),
});

// endEach goes on after an error, and returns the errors by job. A user who keeps the feature level is not asked again.
async function endEach(group, jobs, progress) {
  const errors = new Map(); let declined;
  for (const [done, { job }] of jobs.entries()) {
    progress(done);
    try {
      if (declined) throw declined;
      await post(`/jobs/${path(job)}:end-group`, { group });
    } catch (error) {
      errors.set(job, error);
      if (error.code === 'raises-level') declined = error;
    }
  }
  return errors;
}

// endPause ends the pause in all jobs that the user has seen, unless it may hold work which has not ended. It returns what the
// group has then.
async function endPause(group, seen) {
  const left = await readAll(group);
  if (!left.pause || left.pause !== seen.pause || !left.canResume || left.isPartial || left.jobs.some((w) => w.schedule || w.unfinished > w.running)) return left;
  await post('/groups:resume', { group }).catch(() => {}); // the report says if it stays
  return readAll(group);
}

// mayBeHalfDone reports whether the server may have begun before an error. EndGroup pauses the group first.
const mayBeHalfDone = (error) => error.uncertain || error.mayPass;
const reason = (error) => [error.detail || error.message, mayBeHalfDone(error) && ' (The group may be left paused there. End it again.)'];

// report returns the tone and the parts of the message. later is what the group has afterwards, or the error of that read.
// It overrules an error that leaves the result open, such as a lost answer.
function report({ jobs, isPartial }, answers, later) {
  const hasEnded = ([job, error]) => (mayBeHalfDone(error) || error.status === 404) && later.jobs?.every((w) => w.job !== job);
  const errors = new Map([...answers].filter((answer) => !hasEnded(answer)));
  const left = later.jobs?.filter((w) => !errors.has(w.job));
  const isComplete = errors.size === 0 && left?.length === 0 && !later.pause;
  const headline = errors.size ? `Ended the group in ${jobs.length - errors.size} of ${plural(jobs.length, 'job')}.` : `Ended the group in ${plural(jobs.length, 'job')}.`;
  return {
    tone: errors.size ? 'failed' : isComplete ? 'good' : 'warn',
    parts: [h('p', { class: 'strong' }, headline, isComplete && !isPartial && ' No job has anything left of it.'),
      errors.size > 0 && [h('p', null, 'It was not ended in:'), perJob([...errors].map(([job, error]) => [jobLink(job), reason(error)]))],
      left?.length > 0 && [h('p', null, 'This is left, or has come meanwhile:'), perJob(left.map((w) => [jobLink(w.job), contents(w)])),
        h('p', null, 'A canceled handler runs until it returns, and may still add work to another job. If anything stays below, end the group again.')],
      !left && h('p', null, `Chronos could not check what is left: ${later.detail || later.message}`),
      later.pause && h('p', null, pausedText), isPartial && h('p', null, hiddenText)],
  };
}

// endingBar returns the node for the progress and the result, and a function that makes the button.
export function endingBar(group, after) {
  const node = h('div', { id: 'ending', role: 'status' });
  const say = (tone, ...parts) => swap(node, h('div', { class: `notice ${tone}` }, parts));
  let busy = false;

  async function confirmAndEnd() {
    const before = await readAll(group);
    if (!before.jobs.length) { say('', 'Nothing is left to end.'); return; }
    if (!await confirmEnd(group, before)) return;
    const errors = await endEach(group, before.jobs, (done) => say('progress', `Ending the group: ${done} of ${plural(before.jobs.length, 'job')}`));
    const { tone, parts } = report(before, errors, await endPause(group, before).catch((error) => error));
    if (!node.isConnected) { toast(parts, tone); return; }
    await after(); // the page must not contradict the message
    say(tone, parts);
  }

  async function start() {
    if (busy) return;
    busy = true;
    await confirmAndEnd().catch((error) => say('failed', error.detail || error.message));
    busy = false;
  }

  const button = (isPartial) => h('button', { type: 'button', class: 'risky', id: 'end-all', 'data-key': 'end all', on: { click: start } }, labelOf(isPartial));
  return { node, button };
}
