// Triggering, pausing or resuming several jobs after one question.

import { count, path, plural } from './dom.js';
import { post, sideBySide } from './api.js';
import { ask } from './dialog.js';
import { noteField } from './fields.js';
import { newKey } from './item.js';
import { consequences, resumeSeen } from './pause.js';
import { showSkipped } from './skipped.js';
import { toast } from './toast.js';
import { isRefused } from './trigger.js';

// The send of an action returns the answer for one job, and its outcome: 'done', or a name in others.
const actions = {
  trigger: {
    verb: 'Run', past: 'Triggered', text: 'They run now, unless a job is busy or its pause holds everything.', fields: [noteField],
    others: { refused: 'skipped, because they still run', held: 'held by a pause' },
    async send(job, v, key) {
      const x = await post(`/jobs/${path(job.id)}:trigger`, { note: v.note || undefined }, { 'Idempotency-Key': key });
      return { outcome: isRefused(x) ? 'refused' : x.waiting === 'paused' ? 'held' : 'done' };
    },
  },
  pause: {
    verb: 'Pause', past: 'Paused', text: consequences.pause.replace('resume it', 'resume them'), fields: [noteField],
    others: { already: 'already paused' },
    async send(job, v) {
      const answer = await post(`/jobs/${path(job.id)}:pause`, { note: v.note || undefined });
      return { outcome: answer.was_paused ? 'already' : 'done' };
    },
  },
  resume: {
    verb: 'Resume', past: 'Resumed', text: consequences.resume.replace('The schedule continues', 'Their schedules continue'),
    others: { already: 'not paused', changed: 'still paused, because somebody has paused them meanwhile' },
    send: (job) => resumeSeen(job).then((answer) => ({ answer, outcome: answer.was_paused ? 'done' : 'already' }), (problem) => {
      if (problem.code !== 'conflict') throw problem;
      return { outcome: 'changed' };
    }),
  },
};

const namesOf = (jobs) => jobs.slice(0, 10).map((job) => job.id).join(', ') + (jobs.length > 10 ? ` and ${count(jobs.length - 10)} others` : '');

// report counts what has happened. A job without a result has an error, or was not sent.
function report({ past, others }, jobs, results, errors) {
  const outcomeOf = (job) => results.get(job)?.outcome ?? (!errors.has(job) ? 'unsent' : errors.get(job).uncertain ? 'unknown' : 'failed');
  const { done = [], ...rest } = Object.groupBy(jobs, outcomeOf);
  const words = { ...others, unknown: 'without an answer, and may be changed', failed: 'failed', unsent: 'not sent' };
  const remarks = Object.entries(rest).map(([outcome, some]) => `; ${count(some.length)} ${words[outcome]}${outcome === 'already' ? '' : ` (${namesOf(some)})`}`);
  toast(`${past} ${plural(done.length, 'job')}${remarks.join('')}`, remarks.length ? 'warn' : 'good');
}

// actOnAll takes the jobs as the page shows them. The dialog names the jobs that failed, and its button then tries only
// those again. Closing it stops the requests that have not left.
export async function actOnAll(action, jobs) {
  const { verb, text, fields, send } = actions[action];
  const keys = new Map(jobs.map((job) => [job, newKey()])); const results = new Map(); const errors = new Map();

  // A resume also goes to the jobs that were not paused, so that the report names one that a colleague has paused since.
  async function sendRest(v, { isClosed }) {
    const waiting = jobs.filter((job) => !results.has(job)); let isSilent = false;
    async function worker() {
      while (waiting.length && !isClosed() && !isSilent) {
        const job = waiting.shift();
        try {
          results.set(job, await send(job, v, keys.get(job)));
          errors.delete(job);
        } catch (error) {
          error.uncertain ||= errors.get(job)?.uncertain;
          errors.set(job, error);
          isSilent ||= error.timedOut; // each further job would wait as long
        }
      }
    }
    await sideBySide(worker);
    if (!errors.size) return results.size === jobs.length;
    const problems = [...errors].slice(0, 3).map(([job, error]) => `${job.id}: ${error.detail || error.message}`);
    throw Object.assign(new Error(problems.join('; ') + (errors.size > 3 ? `; and ${count(errors.size - 3)} more` : '')), {
      title: `${count(errors.size)} of ${plural(jobs.length, 'job')} failed`, uncertain: errors.values().some((error) => error.uncertain),
    });
  }

  const meant = action === 'resume' ? jobs.filter((job) => job.state.paused) : jobs;
  if (!meant.length) { toast('None of the selected jobs is paused', 'warn'); return null; }
  const done = await ask({
    title: `${verb} ${plural(meant.length, 'job')}?`, confirm: `${verb} ${plural(meant.length, 'job')}`, fields, act: sendRest,
    text: [namesOf(meant), meant.length < jobs.length && `${plural(jobs.length - meant.length, 'selected job is', 'selected jobs are')} not paused.`, text].filter(Boolean),
  });
  if (results.size || errors.size) report(actions[action], jobs, results, errors);
  showSkipped([...results.values()].map((result) => result.answer).filter(Boolean));
  return done;
}
