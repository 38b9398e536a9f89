// The attempts, steps, sleeps and waits of an execution on one time line.

import { at, chip, h, plural, span } from './dom.js';
import { callText, noAttemptText, statusChip, stepErrorText } from './status.js';

const entry = (kind, time, ...what) => h('li', { class: kind }, time ? at(time) : h('span'), h('div', { class: 'result' }, what));
const scrolling = (name, text) => text && h('pre', { tabindex: 0, role: 'region', 'aria-label': name }, text);
const between = (from, to) => span(Date.parse(to) - Date.parse(from));

// waitEntry cannot say how an earlier wait has ended, because a step has only the name and the timeout.
function waitEntry(x, s, name) {
  const isOpen = x.waiting === s.waiting && s === x.steps.findLast((other) => other.waiting === s.waiting);
  const what = s.waiting === 'children' ? ['its children ', name] : ['the signal ', name, s.until ? [', at most until ', at(s.until)] : ', without a timeout'];
  return entry('sleep', s.at, h('div', null, isOpen ? 'Waits for ' : 'A wait for ', what));
}

// stepEntry has no result of the step, which is as private as a payload.
function stepEntry(x, s) {
  const name = h('strong', null, s.name);
  if (s.waiting) return waitEntry(x, s, name);
  if (s.until) return entry('sleep', s.at, h('div', null, 'Sleep ', name, x.sleeping && s.until === x.ready_at ? ': sleeps until ' : ': a sleep until ', at(s.until)));
  return entry(s.failed ? 'failed' : 'succeeded', s.at, h('div', null, 'Step ', name, ' ', s.failed ? chip('failed') : chip('succeeded', 'done')), s.error && h('div', { class: 'wrong' }, stepErrorText(s)));
}

const onNode = (a) => a.node && h('span', { class: 'faint' }, ` on ${a.node}`);
const inCall = (a) => a.call_size > 0 && h('span', { class: 'faint' }, `, ${callText(a)}`);

const attemptEntry = (a) => entry(a.status, a.ended,
  h('div', null, `Attempt ${a.number} `, statusChip(a), a.http_status > 0 && ` HTTP ${a.http_status}`, a.stuck && ' stuck', a.started && a.ended && h('span', { class: 'faint' }, ` after ${between(a.started, a.ended)}`), onNode(a), inCall(a)),
  a.error && h('div', { class: 'wrong' }, a.error), scrolling(`Stack of attempt ${a.number}`, a.stack), scrolling(`Log of attempt ${a.number}`, a.log));

// lastEntry is for what no attempt tells: the next attempt, or an end without one.
function lastEntry(x) {
  if (x.call_at) return entry('ahead', x.call_at, h('div', null, 'Its call is due, unless the batch is full before'));
  if (x.waiting === 'signal' && x.ready_at) return entry('ahead', x.ready_at, h('div', null, 'The wait times out, unless the signal comes'));
  if (x.status === 'pending') return x.attempts.length > 0 && x.ready_at && entry('ahead', x.ready_at, h('div', null, x.sleeping ? 'It wakes up' : 'The next attempt may start'));
  return x.final && x.attempts.at(-1)?.status !== x.status && entry(x.status, x.ended_at, h('div', null, 'It has ended ', statusChip(x)));
}

// story goes by the order of the attempts, and uses the times only to place the steps: several entries may have the same time.
export function story(x) {
  const attempts = x.status === 'running' ? [...x.attempts, { number: x.attempt, node: x.node, status: 'running', call_size: x.call_size }] : x.attempts;
  const steps = [...x.steps ?? []];
  function takeSteps(fits) {
    const next = steps.findIndex((s) => !fits(Date.parse(s.at)));
    return steps.splice(0, next < 0 ? steps.length : next).map((s) => stepEntry(x, s));
  }
  const entries = attempts.map((a, i) => {
    const gap = i === 1 && x.elided > 0 && entry('ahead', null, h('div', { class: 'faint' }, `Not kept: ${plural(x.elided, 'attempt')} after the first one.`));
    const earlier = takeSteps((t) => t < Date.parse(a.started));
    const own = takeSteps((t) => !a.ended || t <= Date.parse(a.ended));
    return [gap, earlier, own.length > 0 && a.started && entry('', a.started, h('div', null, `Attempt ${a.number} begins`)), own, attemptEntry(a)];
  });
  const created = entry('', x.created_at || x.due, h('div', null, x.origin === 'trigger' ? 'Triggered' : 'Created', x.actor && ` by ${x.actor}`));
  return [h('ol', { class: 'story' }, created, entries, takeSteps(() => true), lastEntry(x)),
    !attempts.length && h('p', { class: 'faint remark' }, noAttemptText(x)),
    x.status === 'succeeded' && attempts.length > 1 && h('p', { class: 'faint remark' }, 'Chronos keeps no steps, sleeps or waits of an execution that has succeeded.')];
}
