// Pausing and resuming a job, and skipping its next run.

import { absolute, h, path } from './dom.js';
import { getCurrent, post, query } from './api.js';
import { ask } from './dialog.js';
import { noteField } from './fields.js';
import { Objection } from './modal.js';
import { showSkipped } from './skipped.js';
import { toast } from './toast.js';

export const consequences = {
  pause: 'Its schedule stops, and its items and retries wait until you resume it. Running attempts finish.',
  resume: 'The schedule continues, and held work starts, also the due times of MisfireAll and of fixed dates. Other due times of the pause are recorded as skipped, and you can run them afterwards.',
};

const time = (text) => absolute(new Date(text));
const pausesText = ({ pauses = [] }) => pauses.map((p) => `by ${p.actor || 'a program'}${p.until ? ` until ${time(p.until)}` : ''}${p.note ? ` (${p.note})` : ''}`).join(', and ');

// pausedText says how a job stands after a pause, which cannot shorten that of somebody else.
function pausedText({ id, state: st, was_paused: wasPaused }) {
  const end = st.paused_until ? `until ${time(st.paused_until)}` : 'until somebody resumes it';
  if (!st.paused) return `Paused ${id}, but it is already resumed`;
  if (wasPaused) return `${id} was already paused. It stays paused ${end}.`;
  return `Paused ${id}${st.paused_until ? ` ${end}` : ''}`;
}

export async function pause(job) {
  const done = await ask({
    title: `Pause ${job.id}?`, text: consequences.pause, confirm: 'Pause',
    fields: [noteField, { name: 'until', label: 'Resume at (optional)', type: 'datetime-local' }, { name: 'all', type: 'checkbox', label: 'Also hold runs by hand, backfills and single redrives' }],
    act: (v) => post(`/jobs/${path(job.id)}:pause`, { note: v.note || undefined, until: v.until ? new Date(v.until).toISOString() : undefined, hold_all: v.all || undefined }),
  });
  if (done) toast(pausedText(done), done.state.paused && !done.was_paused ? 'good' : 'warn');
  return done;
}

// resumeSeen ends the pauses that a job had when it was read. The server refuses if it has others.
export const resumeSeen = (job) => post(`/jobs/${path(job.id)}:resume${query({ pause_tag: job.state.pause_tag ?? 'none' })}`);

export async function resume(job) {
  let seen = job; let newest = job;
  async function explain(problem) {
    if (problem.code !== 'conflict') throw problem;
    newest = await getCurrent(`/jobs/${path(job.id)}`);
    if (!newest.state.paused) return { ...newest, was_paused: false };
    throw new Objection(`Nothing was resumed, because its pause has changed meanwhile. It is paused ${pausesText(newest.state)}.`, 'Resume anyway');
  }
  const done = await ask({
    title: `Resume ${job.id}?`, confirm: 'Resume',
    text: [job.state.pauses && h('strong', null, `It is paused ${pausesText(job.state)}.`), consequences.resume,
      job.state.skip_due && `This also takes back the request to skip the run at ${time(job.state.skip_due)}.`].filter(Boolean),
    act(_, { overruled }) {
      if (overruled) seen = newest;
      return resumeSeen(seen).catch(explain);
    },
  });
  if (!done) return null;
  if (done.state.paused) toast(`${job.id} is already paused again, ${pausesText(done.state)}`, 'warn');
  else if (done.was_paused) toast(`Resumed ${job.id}`);
  else toast(`${job.id} was already resumed`, 'warn');
  showSkipped([done]);
  return done;
}

// skip skips the next run of a job, or has it take place after all.
export async function skip(job) {
  const due = job.state.next_due;
  const back = job.state.skip_due === due;
  async function explain(problem) {
    if (problem.code !== 'conflict') throw problem;
    const { state } = await getCurrent(`/jobs/${path(job.id)}`);
    throw new Error(`Nothing was changed, because ${state.paused ? `the job has been paused ${pausesText(state)}. It stays paused` : 'this run is not the next one any more'}.`);
  }
  const done = await ask({
    title: back ? `Run ${job.id} at its next due time?` : `Skip the next run of ${job.id}?`,
    text: back ? `The run at ${time(due)} is not skipped any more.` : `The schedule starts nothing at ${time(due)}. The history records it as skipped.`,
    confirm: back ? 'Run it' : 'Skip it',
    act: () => post(`/jobs/${path(job.id)}:${back ? 'unskip' : 'skip'}`, { due }).catch(explain),
  });
  if (done) toast(back ? `${job.id} runs at its next due time` : `Skipping the next run of ${job.id}`);
  return done;
}
