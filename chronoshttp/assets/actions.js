// What a user can do. Each action asks first.

import { ask, toast } from './dialog.js';
import { may, post, query } from './api.js';
import { absolute, executionHref, failures, h, leftOutStatuses, path, plural } from './dom.js';
import { awaitsRetry, statusText } from './status.js';
import { newKey } from './item.js';
import { declaredNotice } from './job_actions.js';
import { moveButton } from './move.js';
import { failedStepsField, withRisks } from './risks.js';
import { showSkipped } from './skipped.js';

const note = { name: 'note', label: 'Reason (optional, kept in the history)' };

const consequences = {
  pause: 'Its schedule stops, and its items and retries wait until you resume it. Running attempts finish.',
  resume: 'The schedule continues, and held work starts, also the due times of MisfireAll and of fixed dates. Other due times of the pause are recorded as skipped, and you can run them afterwards.',
};

export async function trigger(job) {
  const key = newKey();
  const done = await ask({
    title: `Run ${job.id} once?`,
    text: [job.state.holds_all || (job.state.paused && job.definition.parallel) ? 'It is paused, so this runs when you resume it.'
      : job.definition.parallel ? 'It runs now, or at the time below. If the job is at its limit, it waits for its turn.'
      : ['It runs now, or at the time below. If the job is busy, it waits, or is skipped as the overlap policy says.', job.state.paused && 'It is paused, so with a payload or a time, this waits until you resume it.'],
    job.state.schedules && 'This is one execution without a group. It does not run the schedules of the groups.'].flat().filter(Boolean),
    confirm: (v) => ({ label: v.at ? 'Run at that time' : 'Run now' }),
    fields: [{ name: 'payload', label: 'Payload', lines: 3, placeholder: 'empty: the payload of the job' }, note, { name: 'at', label: 'Run at (optional)', type: 'datetime-local' },
      { name: 'attempts', label: 'Attempts at most, counting the first (optional)', type: 'number', min: 1, placeholder: `as the job: ${Math.max(1, job.definition.retry?.max_attempts ?? 1)}` },
      { name: 'timeout', label: 'Timeout of each attempt, such as 90s or 2h (optional)', placeholder: `as the job${job.definition.timeout ? `: ${job.definition.timeout}` : ''}` }],
    act: (v) => post(`/jobs/${path(job.id)}:trigger`, {
      note: v.note || undefined, payload: v.payload || undefined, at: v.at ? new Date(v.at).toISOString() : undefined,
      max_attempts: Number(v.attempts) || undefined, timeout: v.timeout.trim() || undefined,
    }, { 'Idempotency-Key': key }),
  });
  if (done) toast(`Triggered ${job.id}: ${statusText(done)}`, done.status === 'skipped' ? 'warn' : 'good');
  return done;
}

export async function pause(job) {
  const done = await ask({
    title: `Pause ${job.id}?`, text: consequences.pause, confirm: 'Pause',
    fields: [note, { name: 'until', label: 'Resume at (optional)', type: 'datetime-local' }, { name: 'all', type: 'checkbox', label: 'Also hold runs by hand, backfills and single redrives' }],
    act: (v) => post(`/jobs/${path(job.id)}:pause`, { note: v.note || undefined, until: v.until ? new Date(v.until).toISOString() : undefined, hold_all: v.all || undefined }),
  });
  if (done) toast(`Paused ${job.id}`);
  return done;
}

export async function resume(job) {
  const done = await ask({
    title: `Resume ${job.id}?`, text: consequences.resume, confirm: 'Resume',
    act: () => post(`/jobs/${path(job.id)}:resume`),
  });
  if (done) toast(`Resumed ${job.id}`);
  if (done) showSkipped([done]);
  return done;
}

// skip skips the next run of a job, or has it take place after all.
export async function skip(job) {
  const due = job.state.next_due;
  const back = job.state.skip_due === due;
  const done = await ask({
    title: back ? `Run ${job.id} at its next due time?` : `Skip the next run of ${job.id}?`,
    text: back ? `The run at ${absolute(new Date(due))} is not skipped any more.` : `The schedule starts nothing at ${absolute(new Date(due))}. The history records it as skipped.`,
    confirm: back ? 'Run it' : 'Skip it',
    act: () => (back ? post(`/jobs/${path(job.id)}:resume`) : post(`/jobs/${path(job.id)}:skip`, { due })),
  });
  if (done) toast(back ? `${job.id} runs at its next due time` : `Skipping the next run of ${job.id}`);
  return done;
}

const bulk = {
  trigger: { verb: 'Run', past: 'Triggered', text: 'They run now, unless a job is busy or its pause holds everything.', fields: [note], send: (id, v, key) => post(`/jobs/${path(id)}:trigger`, { note: v.note || undefined }, { 'Idempotency-Key': key }) },
  pause: { verb: 'Pause', past: 'Paused', text: consequences.pause.replace('resume it', 'resume them'), fields: [note], send: (id, v) => post(`/jobs/${path(id)}:pause`, { note: v.note || undefined }) },
  resume: { verb: 'Resume', past: 'Resumed', text: consequences.resume.replace('The schedule continues', 'Their schedules continue'), send: (id) => post(`/jobs/${path(id)}:resume`) },
};

// actOnAll triggers, pauses or resumes several jobs after one question. The dialog names
// the jobs that failed, and its button then tries only those again.
export async function actOnAll(action, ids) {
  const { verb, past, text, fields, send } = bulk[action];
  const left = new Map(ids.map((id) => [id, newKey()]));
  const names = ids.slice(0, 10).join(', ') + (ids.length > 10 ? ` and ${ids.length - 10} others` : '');
  let skipped = 0;
  const resumed = [];
  const done = await ask({
    title: `${verb} ${plural(ids.length, 'job')}?`, text: [names, text], confirm: `${verb} ${plural(ids.length, 'job')}`, fields,
    act: async (v) => {
      const waiting = [...left]; const problems = [];
      const worker = async () => {
        for (let next = waiting.pop(); next; next = waiting.pop()) {
          const [id, key] = next;
          try {
            const answer = await send(id, v, key);
            if (answer?.status === 'skipped') skipped++;
            if (action === 'resume') resumed.push(answer);
            left.delete(id);
          } catch (error) {
            problems.push(`${id}: ${error.detail || error.message}`);
          }
        }
      };
      await Promise.all([1, 2, 3, 4].map(worker)); // a browser has six connections, and the events take one
      if (problems.length) {
        const more = problems.length > 3 ? `; and ${problems.length - 3} more` : '';
        throw Object.assign(new Error(problems.slice(0, 3).join('; ') + more), { title: `${problems.length} of ${plural(ids.length, 'job')} failed` });
      }
      return true;
    },
  });
  if (done) toast(`${past} ${plural(ids.length, 'job')}${skipped ? `; ${skipped} skipped, because they still run` : ''}`, skipped ? 'warn' : 'good');
  showSkipped(resumed);
  return done;
}

export async function rollback(job, version) {
  const done = await ask({
    title: `Roll ${job.id} back to version ${version}?`, danger: true, confirm: `Roll back to ${version}`,
    text: [`This creates a new version with the definition of version ${version}, including its secrets. Past due times do not run again.`, declaredNotice(job, 'undoes this')].filter(Boolean),
    act: () => post(`/jobs/${path(job.id)}:rollback`, { version }),
  });
  if (done) toast(`${job.id} has version ${done.version} now`);
  return done;
}

export async function cancelBackfill(job, backfill) {
  const done = await ask({
    title: 'Cancel this backfill?', danger: true, confirm: 'Cancel backfill', dismiss: 'Close',
    text: 'Its waiting executions end at once. Those that run go on.',
    act: () => post(`/jobs/${path(job)}:cancel-backfill`, { backfill: backfill.id }),
  });
  if (done) toast(`Canceled ${plural(done.count, 'execution')}`);
  return done;
}

const ends = {
  cancel: ['Cancel this execution?', 'Chronos asks its handler to stop. An execution that has not started ends at once.', 'Cancel execution', 'Canceling', 'Close'],
  terminate: ['Force this execution to end?', 'It ends in the history at once, even if its handler continues. What the handler reports later is rejected.', 'Force to end', 'Terminated'],
  redrive: ['Run this execution again?', 'It gets new attempts under the same ID.', 'Run again', 'Started again:'],
  dismiss: ['Dismiss this execution?', 'It stops asking for attention, and stays in the history. The changes record your name.', 'Dismiss', 'Dismissed'],
  retry: ['Retry this execution now?', 'It keeps its place in its group and the attempts that it has left. Limits and pauses still apply.', 'Retry now', 'Due now:'],
};

export const endsPauseText = 'It returns to the head of its group. The pause ends, unless others of the group have failed, too.';

const isLeftOut = (x) => leftOutStatuses.includes(x.status);
const neverRan = (x) => isLeftOut(x) && x.origin !== 'trigger';

// lateRun is like an entry of ends, for the redrive of a record that never ran.
const lateRun = (x) => (x.origin === 'follow'
  ? [`Run the job for ${plural(x.parents ?? 1, 'result')} now?`, 'It gets the results that it has left out.', 'Run it now', 'Started:']
  : [`Run ${plural(x.count, 'due time')} now?`, 'Each runs once with its original due time, and waits while its job is busy.', 'Run it now', 'Started:']);

// redriveFields returns the options for an execution with a checkpoint or steps.
function redriveFields(x, failedSteps) {
  const mayHaveFailedSteps = x.steps?.some((s) => s.failed) ?? true; // only a single execution has its steps
  return [
    { name: 'over', type: 'checkbox', label: 'Start over, instead of continuing from its checkpoint or steps' },
    mayHaveFailedSteps && { ...failedStepsField, checked: failedSteps },
  ].filter(Boolean);
}

function redriveBody({ over, failed }) {
  if (over && failed) throw new Error('Start over or repeat the failed steps, not both. Starting over also repeats the steps that have succeeded.');
  if (over) return { start_over: true };
  return failed ? { failed_steps: true } : undefined;
}

// end asks for a confirmation, and then acts on one execution. remark is a further text for the dialog, label
// repeats the words of the button that has opened it, and failedSteps ticks that option.
export async function end(shown, how, { remark, label, failedSteps } = {}) {
  const x = how === 'redrive' ? await withRisks(shown) : shown;
  const [title, text, confirm, said, dismiss] = how === 'redrive' && neverRan(x) ? lateRun(x) : ends[how];
  const fields = how === 'redrive' && x.has_checkpoint ? redriveFields(x, failedSteps) : [];
  const act = (v) => post(`/executions/${path(x.id)}:${how}`, redriveBody(v));
  const replaced = x.reason === 'replaced' && 'A newer trigger has replaced it. Running it again may undo the work of that one.';
  const expired = how === 'redrive' && x.expired && h('strong', null, 'It has expired. It will run although its job allows no work that late.');
  const done = await ask({ title, text: [x.id, text, remark, replaced, expired].filter(Boolean), confirm: label ?? confirm, dismiss, danger: replaced || expired || ['cancel', 'terminate'].includes(how), fields, act });
  if (done) toast(`${said} ${x.id}`);
  if (done && done.id !== x.id && location.hash === executionHref(x.id)) location.replace(executionHref(done.id)); // its record may be gone
  return done;
}

// button is nothing where the caller may not do it.
export function button(action, label, act, props) {
  if (!may(action)) return null;
  return h('button', { type: 'button', ...props, on: { click: act } }, label);
}

// skipButton is for the job's own page: lists have no room for it.
export function skipButton(job, after) {
  const back = job.state.skip_due === job.state.next_due;
  return job.state.next_due && button(back ? 'resume' : 'pause', back ? 'Do not skip next run' : 'Skip next run', async () => { if (await skip(job)) after(); }, { 'data-key': `skip ${job.id}` });
}

// dismissButton is for a job whose last run failed long ago. Retention may have removed that execution, and its button with it.
export function dismissButton({ id, state: st }, after) {
  const dismiss = () => ask({
    title: `Dismiss all failures of ${id}?`, text: 'They stop asking for attention. The changes record your name.', confirm: 'Dismiss', fields: [note],
    act: (v) => post(`/executions:dismiss${query({ job: id, stage: 'failed', note: v.note })}`),
  });
  return st.failures > 0 && !st.unrepaired && button('redrive', 'Dismiss failures', async () => { if (await dismiss()) after(); }, { 'data-key': `dismiss ${id}` });
}

export function jobButtons(job, after) {
  const run = (fn) => async () => { if (await fn(job)) after(); };
  const name = (verb, key) => ({ 'aria-label': `${verb} ${job.id}`, 'data-key': `${key || verb} ${job.id}` });
  return h('span', { class: 'buttons' },
    button('trigger', 'Run now', run(trigger), name('Run now')),
    job.state.paused ? button('resume', 'Resume', run(resume), name('Resume', 'schedule')) : button('pause', 'Pause', run(pause), name('Pause', 'schedule')));
}

// actionsOf lists what end can do with an execution.
export function actionsOf(x) {
  if (!x.final) return [awaitsRetry(x) && 'retry', 'cancel', x.status === 'running' && 'terminate'].filter(Boolean);
  const canRun = x.status !== 'succeeded' && !['depth', 'max_runs'].includes(x.reason);
  const isLoss = failures.includes(x.status) || isLeftOut(x);
  return [canRun && 'redrive', isLoss && !x.dismissed && 'dismiss'].filter(Boolean);
}

const inRow = { retry: 'Retry now', cancel: 'Cancel', terminate: 'Force to end', redrive: 'Run again', dismiss: 'Dismiss' };

// executionButton is the button for one of actionsOf. options are those of end.
export function executionButton(x, how, after, props, options = {}) {
  const label = options.label ?? (how === 'redrive' && neverRan(x) ? 'Run it now' : inRow[how]);
  return button(['cancel', 'terminate'].includes(how) ? how : 'redrive', label, async () => { if (await end(x, how, options)) after(); },
    { 'aria-label': `${label} ${x.id}`, 'data-key': `${how} ${x.id}`, ...props });
}

// executionButtons are for a row of a list.
export function executionButtons(x, after) {
  const buttons = [moveButton(x, after), ...actionsOf(x).map((how) => executionButton(x, how, after, { class: 'small' }))].filter(Boolean);
  return buttons.length ? h('span', { class: 'buttons' }, buttons) : null;
}
