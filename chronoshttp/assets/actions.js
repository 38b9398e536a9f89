// What a user can do. Each action asks first.

import { ask } from './dialog.js';
import { get, getCurrent, isColleague, may, post, query } from './api.js';
import { executionHref, failures, h, leftOutStatuses, path, plural } from './dom.js';
import { awaitsRetry, statusText } from './status.js';
import { offerToResume } from './dismissed_pauses.js';
import { noteField } from './fields.js';
import { declaredNotice } from './job_actions.js';
import { Objection } from './modal.js';
import { moveButton } from './move.js';
import { pause, resume, skip } from './pause.js';
import { failedStepsField, withRisks } from './risks.js';
import { trigger } from './trigger.js';
import { toast } from './toast.js';

// rollback replaces only the version that the user has seen.
export async function rollback(job, version) {
  const base = `/jobs/${path(job.id)}`;
  let seen = job.version; let newest = seen;
  async function explain(problem) {
    if (problem.status !== 412) throw problem;
    const [v] = (await get(`${base}:versions?limit=1&sync=true`)).items;
    if (v.rolled_back_to === version) return { version: v.number, already: true }; // by a colleague, or by a request whose answer was lost
    newest = v.number;
    throw new Objection(`Nothing was rolled back. ${v.actor || 'Somebody'} has saved version ${v.number} meanwhile${v.note ? ` (${v.note})` : ''}.`, `Replace version ${v.number}`);
  }
  const done = await ask({
    title: `Roll ${job.id} back to version ${version}?`, danger: true, confirm: `Roll back to ${version}`,
    text: [`This replaces version ${job.version} by a new one with the definition of version ${version}, including its secrets. Past due times do not run again.`, declaredNotice(job, 'undoes this')].filter(Boolean),
    act(_, { overruled }) {
      if (overruled) seen = newest;
      return post(`${base}:rollback`, { version }, { 'If-Match': `"${seen}"` }).catch(explain);
    },
  });
  if (!done) return null;
  if (done.already || done.version === seen) toast(`${job.id} already has the definition of version ${version}, as version ${done.version}`, 'warn');
  else toast(`${job.id} has version ${done.version} now`);
  return done;
}

export async function cancelBackfill(job, backfill) {
  const done = await ask({
    title: 'Cancel this backfill?', danger: true, confirm: 'Cancel backfill', dismiss: 'Close',
    text: 'Its waiting executions end at once. Those that run go on.',
    act: () => post(`/jobs/${path(job)}:cancel-backfill`, { backfill: backfill.id }),
  });
  if (done) toast(done.count ? `Canceled ${plural(done.count, 'execution')}` : 'Nothing was canceled: none of its executions waits any more', done.count ? 'good' : 'warn');
  return done;
}

const ends = {
  cancel: ['Cancel this execution?', 'Chronos asks its handler to stop. An execution that has not started ends at once.', 'Cancel execution', 'Close'],
  terminate: ['Force this execution to end?', 'It ends in the history at once, even if its handler continues. What the handler reports later is rejected.', 'Force to end'],
  redrive: ['Run this execution again?', 'It gets new attempts under the same ID.', 'Run again'],
  dismiss: ['Dismiss this execution?', 'It stops asking for attention, and stays in the history. The changes record your name.', 'Dismiss'],
  retry: ['Retry this execution now?', 'It keeps its place in its group and the attempts that it has left. Limits and pauses still apply.', 'Retry now'],
};

export const endsPauseText = 'It returns to the head of its group. The pause that it has caused ends, unless others of the group have failed, too.';

const isLeftOut = (x) => leftOutStatuses.includes(x.status);
const neverRan = (x) => isLeftOut(x) && x.origin !== 'trigger';

// lateRun is like an entry of ends, for the redrive of a record that never ran.
const lateRun = (x) => (x.origin === 'follow'
  ? [`Run the job for ${plural(x.parents ?? 1, 'result')} now?`, 'It gets the results that it has left out.', 'Run it now']
  : [`Run ${plural(x.count, 'due time')} now?`, 'Each runs once with its original due time, and waits while its job is busy.', 'Run it now']);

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

// objectIfChanged throws if a colleague has repaired or dismissed an execution since the user saw it. A second redrive would
// repeat its work, and a dismissal would hide a failure that nobody has seen.
async function objectIfChanged(seen, how, anyway) {
  if (how !== 'redrive' && how !== 'dismiss') return;
  const x = await getCurrent(`/executions/${path(seen.id)}`);
  if (!actionsOf(x).includes(how)) return; // the call says why it cannot be done
  if (x.attempt !== seen.attempt) throw new Objection(`It has run again meanwhile, without success: ${x.error || statusText(x)}`, anyway);
  if (x.dismissed && !seen.dismissed) throw new Objection(`${x.dismissed_by || 'Somebody'} has dismissed it meanwhile, and may have done its work by hand.`, anyway);
}

// outcomeOf returns the text and the tone of the message after an action. x is the answer, which may show that it came too late.
function outcomeOf(how, before, x) {
  if (how === 'dismiss') return isColleague(x.dismissed_by) ? [`${x.dismissed_by} has already dismissed ${x.id}`, 'warn'] : [`Dismissed ${x.id}`];
  if (how === 'redrive' || how === 'retry') {
    const isStuck = (x.final && x.status !== 'succeeded') || x.waiting === 'paused' || x.missing;
    const said = how === 'retry' ? 'Due now:' : neverRan(before) ? 'Started:' : 'Started again:';
    return isStuck ? [`Asked to run ${x.id}. Its state: ${statusText(x)}`, 'warn'] : [`${said} ${x.id}`];
  }
  if (!x.final) return [`Canceling ${x.id}`];
  if (!['canceled', 'terminated'].includes(x.status) || x.reason !== 'request') return [`Too late: ${x.id} has ended as ${statusText(x)}`, 'warn'];
  if (isColleague(x.canceled_by)) return [`${x.canceled_by} has already ${x.status} ${x.id}`, 'warn'];
  return [`${x.status === 'canceled' ? 'Canceled' : 'Terminated'} ${x.id}`];
}

// end asks for a confirmation, and then acts on one execution. remark is a further text for the dialog, label
// repeats the words of the button that has opened it, and failedSteps ticks that option.
export async function end(shown, how, { remark, label, failedSteps } = {}) {
  const x = how === 'redrive' ? await withRisks(shown) : shown;
  const [title, text, confirm, dismiss] = how === 'redrive' && neverRan(x) ? lateRun(x) : ends[how];
  const fields = how === 'redrive' && x.has_checkpoint ? redriveFields(x, failedSteps) : [];
  const act = (v) => post(`/executions/${path(x.id)}:${how}`, redriveBody(v), {}, how === 'redrive' && x.count > 1);
  const replaced = x.reason === 'replaced' && 'A newer trigger has replaced it. Running it again may undo the work of that one.';
  const expired = how === 'redrive' && x.expired && h('strong', null, 'It has expired. It will run although its job allows no work that late.');
  const dismissed = how === 'redrive' && x.dismissed && `${x.dismissed_by || 'Somebody'} has dismissed it, and may have done its work by hand.`;
  const check = () => objectIfChanged({ ...shown, dismissed: x.dismissed }, how, `${confirm} anyway`);
  const done = await ask({ title, text: [x.id, text, remark, replaced, expired, dismissed].filter(Boolean), confirm: label ?? confirm, dismiss, danger: replaced || expired || ['cancel', 'terminate'].includes(how), fields, check, act });
  if (done) toast(...outcomeOf(how, x, done));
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
  async function check() {
    const { state } = await getCurrent(`/jobs/${path(id)}`);
    if (state.unrepaired > 0) throw new Objection(`It has failed again meanwhile: ${state.unrepaired_error || 'see its history'}`, 'Dismiss that, too');
  }
  async function dismiss() {
    const done = await ask({
      title: `Dismiss all failures of ${id}?`, text: 'They stop asking for attention. The changes record your name.', confirm: 'Dismiss', fields: [noteField], check,
      act: (v) => post(`/executions:dismiss${query({ job: id, stage: 'failed', note: v.note })}`),
    });
    if (done) toast(done.count ? `Dismissed the failures of ${id}` : `${id} has no failure left to dismiss`);
    return done;
  }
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
  async function act() {
    if (!await end(x, how, options)) return;
    after();
    if (how === 'dismiss' && x.group) offerToResume({ job: x.job, group: x.group }, after);
  }
  return button(['cancel', 'terminate'].includes(how) ? how : 'redrive', label, act,
    { 'aria-label': `${label} ${x.id}`, 'data-key': `${how} ${x.id}`, ...props });
}

// executionButtons are for a row of a list.
export function executionButtons(x, after) {
  const buttons = [moveButton(x, after), ...actionsOf(x).map((how) => executionButton(x, how, after, { class: 'small' }))].filter(Boolean);
  return buttons.length ? h('span', { class: 'buttons' }, buttons) : null;
}
