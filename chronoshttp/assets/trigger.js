// Running a job by hand.

import { executionHref, h, path } from './dom.js';
import { get, post, query } from './api.js';
import { ask } from './dialog.js';
import { noteField } from './fields.js';
import { newKey } from './item.js';
import { checkPayload } from './payload_check.js';
import { statusText } from './status.js';
import { lastingToast, toast } from './toast.js';

// isRefused reports whether a trigger has ended without a run.
export const isRefused = (x) => ['skipped', 'dropped', 'missed'].includes(x.status);

export function reportTrigger(x) {
  const tone = (x.final && x.status !== 'succeeded') || x.waiting === 'paused' || x.missing ? 'warn' : 'good';
  if (isRefused(x)) toast(`${x.job} does not run: ${statusText(x)}`, tone);
  else toast(`Triggered ${x.job}${x.duplicate ? ' once, by the earlier request' : ''}: ${statusText(x)}`, tone);
}

// reportUnanswered looks up what has become of a request whose answer was lost.
export async function reportUnanswered(job, key) {
  const list = await get(`/executions${query({ job, key, sync: true })}`).catch(() => null);
  const [x] = list?.items ?? [];
  if (!list) lastingToast(h('p', null, `A request without an answer may have triggered ${job}. Look at its history.`), 'warn');
  if (x) lastingToast(h('p', null, `The request without an answer has triggered ${job}, with the values that it had: `, h('a', { href: executionHref(x.id) }, statusText(x))), 'warn');
}

const effectOf = ({ definition: d, state: st }) => [
  st.holds_all || (st.paused && d.parallel) ? 'It is paused, so this runs when you resume it.'
    : d.parallel ? 'It runs now, or at the time below. If the job is at its limit, it waits for its turn.'
      : ['It runs now, or at the time below. If the job is busy, it waits, or is skipped as the overlap policy says.', st.paused && 'It is paused, so with a payload or a time, this waits until you resume it.'],
  st.schedules && 'This is one execution without a group. It does not run the schedules of the groups.',
].flat().filter(Boolean);

export async function trigger(job) {
  const keys = new Map(); // by what is to run: the same request runs once, and another one is another run
  const unanswered = new Set(); // of these keys
  const overruled = new Set(); // payloads that were sent

  async function send(v) {
    const run = {
      payload: v.payload || undefined, at: v.at ? new Date(v.at).toISOString() : undefined,
      max_attempts: Number(v.attempts) || undefined, timeout: v.timeout.trim() || undefined,
    };
    const name = JSON.stringify(run); const key = keys.get(name) ?? newKey();
    keys.set(name, key);
    overruled.add(v.payload);
    try {
      const x = await post(`/jobs/${path(job.id)}:trigger`, { ...run, note: v.note || undefined }, { 'Idempotency-Key': key });
      unanswered.delete(key);
      return x;
    } catch (problem) {
      if (!problem.uncertain) throw problem;
      unanswered.add(key);
      throw Object.assign(problem, { advice: 'If this form sends the same values again, the job runs only once. Other values are another run.' });
    }
  }

  const done = await ask({
    title: `Run ${job.id} once?`, text: effectOf(job), confirm: (v) => ({ label: v.at ? 'Run at that time' : 'Run now' }),
    fields: [{ name: 'payload', label: 'Payload', lines: 3, placeholder: 'empty: the payload of the job' }, noteField, { name: 'at', label: 'Run at (optional)', type: 'datetime-local' },
      { name: 'attempts', label: 'Attempts at most, counting the first (optional)', type: 'number', min: 1, placeholder: `as the job: ${Math.max(1, job.definition.retry?.max_attempts ?? 1)}` },
      { name: 'timeout', label: 'Timeout of each attempt, such as 90s or 2h (optional)', placeholder: `as the job${job.definition.timeout ? `: ${job.definition.timeout}` : ''}` }],
    check: (v) => overruled.has(v.payload) || checkPayload(job.id, v.payload, { anyway: 'Send anyway' }),
    act: send,
  });
  if (done) reportTrigger(done);
  for (const key of unanswered) reportUnanswered(job.id, key);
  return done;
}
