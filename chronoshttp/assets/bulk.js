// Redrives, dismisses, retries or cancels all executions that a filter selects: one question that names their number, then progress.

import { count, h, leftOutStatuses, path, plural, setText, swap } from './dom.js';
import { get, isColleague, most, post, query, sideBySide } from './api.js';
import { ask } from './dialog.js';
import { noteField } from './fields.js';
import { offerToResume } from './dismissed_pauses.js';
import { notSearchedText } from './payload_search.js';
import { cancelChoices, phasesText, readPhases } from './phases.js';
import { countNeverRan, expiredText, failedStepsField } from './risks.js';
import { lastingToast } from './toast.js';

const upTo = 10_000_000; // the most that the API counts
const idsAtMost = 10_000; // that are canceled one by one

const actions = {
  redrive: {
    question: (what) => `Run ${what} again?`, doing: 'Starting again', done: 'Started again', bound: 'ended_to', only: { replaced: false, wanted: true },
    text: 'Each gets new attempts under its ID, oldest first, and waits while its job is busy. Those that a newer trigger has replaced are left out, and so are those of a removed schedule.',
    rest: 'they have changed or expired meanwhile, or cannot run again, like executions of a deleted job; due times need the filter “never ran”', none: 'None of them is left, apart from any that newer triggers have replaced. An execution of a removed schedule runs only by its own button.',
  },
  dismiss: {
    question: (what) => `Dismiss ${what}?`, doing: 'Dismissing', done: 'Dismissed', bound: 'ended_to', only: { dismissed: false },
    text: 'They stop asking for attention, and stay in the history. The changes record your name.',
    rest: 'they have changed meanwhile, or were canceled', none: 'All of them are dismissed.',
  },
  retry: {
    question: (what) => `Retry ${what} now?`, doing: 'Retrying', done: 'Due now', bound: 'to', only: { awaits_retry: true },
    text: 'Each keeps its place in its group and the attempts that it has left. Those that wait for a limit or a pause are left out.',
    rest: 'they have started or ended meanwhile', none: 'None of them waits for the time of its retry.',
  },
  cancel: {
    question: (what) => `Cancel ${what}?`, doing: 'Canceling', done: 'Canceled', bound: 'to', danger: true,
    text: 'Waiting executions end at once. The handlers of running ones are asked to stop.',
    rest: 'they have started, ended or been canceled meanwhile',
  },
};

// ofDueTimes has what differs for work that never ran. Both actions select the same records.
const wanted = { wanted: true, dismissed: false };
const leftOut = 'Those that were dismissed, backfilled or skipped on purpose are left out, and so are those of a removed schedule.';
const ofDueTimes = {
  redrive: {
    question: (what) => `Run ${what} now?`, doing: 'Starting', done: 'Started', only: wanted, none: `None of them is left. ${leftOut}`,
    text: `Each runs once with its original due time, oldest first, and waits while its job is busy. ${leftOut}`, rest: 'they have changed or expired meanwhile, or their schedule has reached MaxRuns',
  },
  dismiss: { only: wanted, none: `None of them is left. ${leftOut} A range of due times is dismissed only as a whole.` },
};
const howOf = (action, selection) => ({ ...actions[action], unit: 'execution', ...(selection.never_ran && { ...ofDueTimes[action], unit: 'due time' }) });

async function countOf(selection, action) {
  const params = { ...selection, up_to: upTo };
  if (!selection.never_ran) return (await get(`/executions:counts${query(params)}`))[selection.stage].count;
  const n = await countNeverRan(params);
  return action === 'dismiss' ? n.count - n.in_cut_ranges : n.count;
}

const isLeftOut = (selection) => [selection.status].flat().every((status) => leftOutStatuses.includes(status));

// withoutCanceled narrows a selection to what a redrive takes: canceled work only if the filter names its status.
const withoutCanceled = (selection) => (selection.stage === 'other' && !selection.status && !selection.never_ran ? { ...selection, status: leftOutStatuses } : selection);

// isMixed reports whether a selection may have executions that the call leaves.
const isMixed = (selection) => selection.stage === 'other' && !selection.never_ran && !(selection.owed && selection.origin)
  && !(selection.origin === 'trigger' && isLeftOut(selection));

// frozen returns a selection that nothing joins any more, so that the call changes only what the question has counted.
async function frozen(selection, bound) {
  const { at } = await get(`/executions:counts${query({ stage: 'running', up_to: 1 })}`); // the clock of the server
  return Date.parse(selection[bound]) < Date.parse(at) ? selection : { ...selection, [bound]: at };
}

// Executions begin to run or to retry whatever their due times are, so no filter freezes these stages. Their IDs do.
const listOf = async (selection) => ['running', 'retrying'].includes(selection.stage) && most('/executions', selection, idsAtMost);

// cancelEach cancels executions by their IDs, and counts in changed those that had not ended in another way.
async function cancelEach(ids, changed) {
  let next = 0; let failure;
  async function work() {
    while (next < ids.length && !failure) {
      try {
        const x = await post(`/executions/${path(ids[next++])}:cancel`);
        if ((!x.final || x.status === 'canceled') && !isColleague(x.canceled_by)) changed.count++;
      } catch (error) {
        if (error.status !== 404) failure ??= error;
      }
    }
  }
  await sideBySide(work);
  if (!failure) return changed;
  failure.uncertain ||= changed.count > 0;
  throw failure;
}

// changeAll makes the call. A redrive takes either expired work or the rest, so both need two calls, the older work first.
async function changeAll(action, params, withExpired) {
  const call = (more) => post(`/executions:${action}${query({ ...params, ...more })}`);
  if (!withExpired || params.expired) return call();
  const expired = await call({ expired: true });
  if (expired.count >= params.limit) return expired;
  const rest = await call({ limit: params.limit - expired.count }).catch((error) => { error.uncertain ||= expired.count > 0; throw error; });
  return { ...rest, count: expired.count + rest.count };
}

const leftByRedrive = 'Canceled executions run only if the filter names their status, and due times that were skipped or missed only with the filter “never ran”.';
const were = (n) => plural(n, 'of them was', 'of them were');

async function warningsOf(selection) {
  if (isMixed(selection)) return [leftByRedrive];
  const lost = selection.stage === 'failed' && ['', 'lost'].includes(selection.status) ? await countOf({ ...selection, status: 'lost' }) : 0;
  return lost > 0 ? [`${were(lost)} lost, and may have done the work already.`] : [];
}

// partOf returns the size of a selection, and how many of it have expired.
const partOf = async (selection, all) => ({ all, expired: !all || selection.expired === 'false' ? 0 : Math.min(all, await countOf({ ...selection, expired: true })) });

// redriveChoices leaves out the dismissed executions by default, because somebody may have done their work by hand.
function redriveChoices(whole, dismissed) {
  const others = { all: whole.all - dismissed.all, expired: Math.max(0, whole.expired - dismissed.expired) };
  if (dismissed.all === 0) return [];
  return [
    others.all > 0 && { label: `Only the ${count(others.all)} that nobody has dismissed`, value: { ...others, dismissed: false } },
    { label: `Only the ${count(dismissed.all)} that somebody has dismissed`, value: { ...dismissed, dismissed: true } },
  ].filter(Boolean);
}

// redriveOptions returns what the question before a redrive says and offers. chosen turns its answer into a count and further parameters.
async function redriveOptions(selection, total) {
  const countDismissed = async (only) => partOf(only, selection.dismissed === false ? 0 : await countOf(only));
  const [warnings, whole, dismissed] = await Promise.all([warningsOf(selection), partOf(selection, total), countDismissed({ ...selection, dismissed: true })]);
  const mayHaveSteps = !selection.never_ran && !isLeftOut(selection);
  return {
    remarks: [...warnings, dismissed.all > 0 && `${were(dismissed.all)} dismissed.`,
      whole.expired > 0 && h('strong', null, expiredText(whole.expired, total), ' Dismiss expired work, unless you want it to run this late.')],
    choices: redriveChoices(whole, dismissed),
    fields: [whole.expired > 0 && { name: 'expired', type: 'checkbox', label: 'Also run what has expired' }, mayHaveSteps && failedStepsField].filter(Boolean),
    chosen({ choice: part = whole, expired: runsExpired, failed }) {
      const filter = { dismissed: part.dismissed ?? selection.dismissed, failed_steps: failed || undefined };
      if (runsExpired) return { ...filter, count: part.all, withExpired: true };
      return { ...filter, count: part.all - part.expired, expired: false };
    },
  };
}

// optionsOf is redriveOptions for any action.
async function optionsOf(action, selection, total, phases) {
  if (action === 'redrive') return redriveOptions(selection, total);
  return { remarks: [phases && h('strong', null, phasesText(phases))], choices: phases ? cancelChoices(phases) : [], fields: [], chosen: ({ choice }) => choice ?? { count: total } };
}

export function bulkBar(after) {
  const node = h('div', { id: 'bulk', role: 'status' });
  const say = (kind, ...children) => swap(node, h('div', { class: `notice ${kind}` }, children));
  const conclude = (kind, ...parts) => (node.isConnected ? say(kind, parts) : lastingToast(h('p', null, parts), kind)); // the user may have left the page
  let busy = false; let hasSent = false;

  async function confirmAndRun({ action, selection: open, noun, words, payloadsHidden }) {
    const how = howOf(action, open);
    if (open.payload) say('', 'Counting the executions with this text in their payloads…');
    const selection = await frozen({ ...(action === 'redrive' ? withoutCanceled(open) : open), ...how.only }, how.bound);
    const listed = action === 'cancel' && await listOf(selection);
    const ids = listed && listed.items.map((x) => x.id);
    const phases = action === 'cancel' && !ids && await readPhases(selection);
    const total = ids ? ids.length : phases ? phases.count : await countOf(selection, action);
    if (!total) { say('', how.none || 'None of them is left.', action === 'redrive' && isMixed(selection) && ` ${leftByRedrive}`); after(); return; }
    const options = await optionsOf(action, selection, total, phases);
    if (open.payload) swap(node);
    const question = (n, name) => how.question(`${isMixed(selection) ? 'up to ' : ''}${plural(n, name)}`);
    const confirm = (values) => { const n = options.chosen(values).count; return { label: question(n, how.unit).slice(0, -1), idle: n <= 0 }; };
    const which = listed.more ? `These are the newest ${noun}s ${words}. Repeat this for the others.` : `These are all ${noun}s ${words}.`;
    const yes = await ask({
      title: action === 'redrive' && options.choices.length ? how.question(`some of ${plural(total, noun)}`) : question(total, noun),
      text: [which, payloadsHidden && h('strong', null, notSearchedText), how.text, ...options.remarks].filter(Boolean), confirm, danger: how.danger, dismiss: 'Close',
      choices: options.choices, fields: ids ? [] : [...options.fields, noteField], act: (values) => values,
    });
    if (!yes) return;
    const { count: chosen, failed_steps: failedSteps, withExpired, ...filter } = options.chosen(yes);
    await run(action, { ...selection, ...filter }, { ids, total: chosen, note: yes.note, failedSteps, withExpired, payloadsHidden });
  }

  // run changes total executions, by their IDs if there are any, and says how that has ended.
  async function run(action, selection, { ids, total, note, failedSteps, withExpired, payloadsHidden }) {
    const how = howOf(action, selection);
    const soFar = { count: 0 };
    hasSent = true;
    const isCountable = ids || !selection.payload; // each count would search the payloads again
    const stop = showProgress(how, total, isCountable && (async () => (ids ? soFar.count : total - await countOf(selection, action))));
    const changed = await (ids ? cancelEach(ids, soFar) : changeAll(action, { ...selection, limit: total, note, failed_steps: failedSteps }, withExpired)).finally(stop);
    if (action === 'dismiss' && selection.never_ran) changed.count = total - await countOf(selection, action); // the server counts a range once
    if (node.isConnected) await after(); // the list must not contradict the message
    const isPartial = payloadsHidden || changed.payloads_hidden;
    const text = `${how.done}: ${count(changed.count)} of ${plural(total, how.unit)}.${isPartial ? ` ${notSearchedText}` : ''}`;
    if (changed.count < total) conclude('warn', `${text} The others stay as they are: ${how.rest}.`);
    else conclude(isPartial ? 'warn' : 'good', text, action === 'redrive' && ' Any that fail are listed under “Failed”.');
    if (action === 'dismiss' && changed.count > 0) offerToResume(selection, after);
  }

  // showProgress asks countDone while the call runs, if there is one. It returns the function that stops it.
  function showProgress(how, total, countDone) {
    if (!countDone) {
      say('progress', `${how.doing}: ${plural(total, how.unit)}`, h('progress', { 'aria-label': how.doing }));
      return () => {};
    }
    const bar = h('progress', { max: total, value: 0, 'aria-label': how.doing }); const text = h('span');
    const show = (done) => { bar.value = done; setText(text, `${how.doing}: ${count(done)} of ${count(total)}`); };
    let stopped = false;
    async function poll() {
      if (stopped) return;
      const began = Date.now();
      show(Math.max(0, await countDone().catch(() => bar.value)));
      setTimeout(poll, Math.max(500, 5 * (Date.now() - began)));
    }
    show(0);
    say('progress', text, bar);
    node.scrollIntoView({ block: 'nearest' });
    setTimeout(poll, 300);
    return () => { stopped = true; };
  }

  async function start(request) {
    if (busy) return;
    busy = true; hasSent = false;
    try {
      await confirmAndRun(request);
    } catch (error) {
      const partly = hasSent && (error.uncertain || error.mayPass);
      const text = `${error.detail || error.message}${partly ? ' Some may have been changed; the list shows what is left.' : ''}`;
      conclude(error.code === 'raises-level' ? 'warn' : 'failed', text);
      if (node.isConnected) after();
    }
    busy = false;
  }
  return { node, start };
}
