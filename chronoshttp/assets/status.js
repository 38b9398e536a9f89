// What the pages say about the state of a job or an execution. All such words come from here, so that one
// table can check them against every state.

import { chip, count, executionsHref, h, now, plural } from './dom.js';
import { inRowText, unrepairedText } from './failure_counts.js';

const words = (name) => name.replaceAll('_', ' ');

const waits = { room: 'waiting for a free node', overlap: 'waiting for its turn', key: 'waiting for a slot or its rate', group_rate: 'waiting for the rate of its group', paused: 'held by the pause', batch: 'waiting for its call' };

// waitNames say what a backlog waits for.
export const waitNames = { room: 'a free node', overlap: 'a turn', key: 'a slot or its rate', paused: 'the end of a pause', instant: 'the end of a job’s pause' };

// waitText says what the executions of one row of a status wait for.
export function waitText(w) {
  if (w.key) return ['a slot of ', h('code', null, w.key)];
  if (w.waiting !== 'room') return [waitNames[w.waiting] || w.waiting, w.kind && [' in ', h('code', null, w.kind)]];
  return [w.handler ? ['a node with ', h('code', null, w.handler)] : 'a node', w.node && ` on ${w.node}`, w.labels && ` (${Object.entries(w.labels).map(([k, v]) => `${k}=${v}`).join(', ')})`];
}

// lack says what Execution.Missing names: a handler, labels, or the one node that may run it.
function lack(missing) {
  if (missing.startsWith('node ')) return `${missing} does not run`;
  return `no node has ${missing.replace(/^one node with /, 'all of ')}`;
}

// shortened keeps a name from widening a column. The time line has all of it.
const shortened = (name) => name.replace(/^(.{32}).{2,}$/su, '$1…');

function pendingText(x) {
  const retry = x.stage === 'retrying';
  const waiting = x.call_waiting || x.waiting; // an item waits for whatever holds up its call
  if ((waiting === 'room' || waiting === 'batch') && x.missing) return retry ? 'retry waiting' : 'waiting';
  if (x.call_at) return `${retry ? 'retry ' : ''}waiting for its batch to fill`;
  if (waits[waiting]) return `${retry ? 'retry ' : ''}${waits[waiting]}`;
  if (Date.parse(x.ready_at) < now() - 2000) return `${retry ? 'retry ' : ''}due, but not started`; // a pause holds it, or no node runs
  if (x.waiting === 'signal') return x.signal ? `waiting for the signal “${shortened(x.signal)}”` : 'waiting for a signal';
  if (x.waiting === 'children') return 'waiting for its children';
  if (x.sleeping) return 'sleeping';
  return retry ? 'waiting for a retry' : 'waiting for its time';
}

const progressText = (p) => (p.total ? `${Math.floor((100 * p.done) / p.total)} %` : `${count(p.done)} done`);

// statusText is for executions, their attempts and their parents.
export function statusText(x) {
  if (x.reason === 'postponed') return 'postponed'; // an attempt
  if (x.status === 'running') return x.progress ? `running, ${progressText(x.progress)}` : 'running';
  const text = x.status === 'pending' ? pendingText(x) : words(x.status) + (x.reason ? ` (${words(x.reason)})` : '');
  if (x.dismissed) return `${text}, dismissed`;
  return x.missing ? `${text}: ${lack(x.missing)}` : text;
}

// callText says how an attempt shares its call. It is empty if its job has no batch.
export function callText(a) {
  if (!a.call_size) return '';
  return `in a call of ${plural(a.call_size, 'item')}${a.spared ? '; the call was halved, so this failure did not count' : ''}`;
}

export const statusChip = (x) => chip(x.stage === 'retrying' ? 'retrying' : x.status, statusText(x));

// attemptsMade leaves out an attempt that a node has been given ahead of its time.
export const attemptsMade = (x) => (x.status === 'pending' ? x.attempts.at(-1)?.number ?? 0 : x.attempt);

// awaitsRetry reports whether “Retry now” would end the wait of an execution.
export const awaitsRetry = (x) => x.waiting === 'instant' && !x.sleeping && x.attempts.length > 0 && Date.parse(x.ready_at) > now();

// stepErrorText leaves out the name with which Chronos begins the error of a step.
export const stepErrorText = ({ error = '' }) => error.replace(/^step "(?:[^"\\]|\\.)*": /, '');

// noAttemptText says why an execution lists no attempt.
export function noAttemptText(x) {
  if (!x.final) return 'It has not started yet.';
  return x.attempt > 0 ? 'Its attempt has left no record.' : 'It never started.';
}

// noOutputText says why an execution shows no output.
export function noOutputText(x) {
  if (x.status === 'running') return 'Nothing so far.';
  return x.final ? 'No output.' : 'None yet.';
}

// runningNodes are those that take attempts. The labels of a single process are not known.
const runningNodes = (cluster) => (cluster.clustered ? cluster.members.filter((m) => m.capacity > 0 && !m.expired && !m.removed)
  : [{ handlers: cluster.handlers }].filter(() => cluster.running));

// jobLack says why none of the running nodes can take a job; '' if one can, or none runs.
function jobLack({ definition: d }, cluster) {
  const nodes = runningNodes(cluster);
  const able = nodes.filter((m) => !d.handler || cluster.partial || m.handlers.includes(d.handler)); // a partial status lacks some handlers
  if (nodes.length > 0 && !able.length) return `no node has handler "${d.handler}"`;
  const wanted = Object.entries(d.placement?.labels || {});
  const fit = (labels) => wanted.every(([key, value]) => labels?.[key] === value);
  const stranded = cluster.clustered ? able.length > 0 && !able.some((m) => fit(m.labels))
    : cluster.waiting.some((w) => w.nobody && w.handler === d.handler && fit(w.labels));
  return wanted.length > 0 && stranded ? 'no node fits its placement' : '';
}

const pauseText = (st) => (st.holds_all ? 'paused, holds everything' : st.paused_by === 'chronos' ? 'paused itself' : 'paused');

function idleText({ definition: d, state: st }) {
  if (st.schedules || (d.schedule && !st.exhausted)) return 'scheduled';
  if (d.follow) return 'after other jobs';
  return d.schedule ? 'ended' : 'on demand';
}

// jobStates lists what is true of a job, the most urgent first, as [kind of chip, text, address].
export function jobStates(job, cluster) {
  const st = job.state; const lacks = jobLack(job, cluster);
  const states = [
    st.unrepaired > 0 && ['failed', unrepairedText(st.unrepaired), unrepairedHref(job.id)],
    st.failures > (st.unrepaired || 0) && ['failed', inRowText(st.failures)],
    st.overdue && ['missed', 'overdue'],
    lacks && ['missed', lacks],
    !st.retiring && cluster.trouble?.[job.id] && ['missed', 'cannot be scheduled'],
    st.retiring && ['canceled', 'no longer declared'],
    st.paused && ['paused', pauseText(st)],
    st.paused_groups > 0 && ['paused', `${plural(st.paused_groups, 'group')} paused`],
    st.unfinished > 0 && ['waiting', `${count(st.unfinished)} unfinished`],
    st.buffered > 0 && ['waiting', `${count(st.buffered)} in line`],
    st.triggers > 0 && ['waiting', `${plural(st.triggers, 'trigger')} ${st.paused ? 'held' : 'for later'}`],
  ].filter(Boolean);
  return states.length ? states : [['idle', idleText(job)]];
}

export const unrepairedHref = (job) => executionsHref({ stage: 'failed', job, ended: '24h' });

// jobState shows the states of a job, after the mark of its most urgent finding.
export const jobState = (job, cluster, mark) => h('span', { class: 'chips' }, mark, jobStates(job, cluster).map(([kind, text, href]) => (
  href ? h('a', { href, class: 'unrepaired', 'data-key': `unrepaired ${job.id}` }, chip(kind, text)) : chip(kind, text))));

export const schedulesText = (st) => plural(st.schedules, 'group schedule');

// whenText says what makes a job run.
export function whenText({ definition: d, state: st, schedule_in_words: inWords }) {
  if (st.retiring) return 'nothing new starts';
  const after = d.follow && `after ${d.follow.job || 'other jobs'}`;
  return [inWords || d.schedule, st.schedules && schedulesText(st), after].filter(Boolean).join(', and ') || 'only when triggered';
}

// nextOf returns the next time at which the schedule or a trigger is due, and what to say about it.
export function nextOf({ state: st }) {
  if (st.next_trigger && !(Date.parse(st.next_due) <= Date.parse(st.next_trigger))) return { at: st.next_trigger, note: 'a trigger' };
  return { at: st.next_due, note: st.next_due && st.skip_due === st.next_due ? 'will be skipped' : '' };
}

// nothingDueText says why a job has no due time and no waiting trigger. job is null if it is deleted.
export function nothingDueText(job) {
  if (!job) return 'The job is deleted.';
  const { definition: d, state: st } = job;
  if (st.retiring && st.schedules) return 'No program declares it. The schedules of its groups stay, but do not run.';
  if (st.retiring) return 'No program declares it. It is removed when its executions have ended.';
  if (st.paused) return 'The job is paused.';
  if (st.schedules) return 'It runs by the schedules of its groups.';
  if (d.follow) return `It runs after ${d.follow.job || 'other jobs'}, or when it is triggered.`;
  if (!d.schedule) return 'It runs only when it is triggered.';
  return st.exhausted ? 'Its schedule has ended.' : 'Its schedule has no next time at the moment.';
}

// dueNote says what happens instead at one of a job's next due times, or at the time of a waiting trigger.
export function dueNote({ state: st }, at, isTrigger) {
  if (!isTrigger) return at === st.skip_due ? 'will be skipped' : '';
  return st.paused && !(Date.parse(st.paused_until) <= Date.parse(at)) ? 'trigger, held by the pause' : 'trigger';
}
