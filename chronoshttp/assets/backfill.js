// Running a job for due times of the past. The user sees them before anything starts.

import { h, now, path, plural, setText, swap } from './dom.js';
import { compute, getCurrent, post } from './api.js';
import { field, fullTime, latest, localText, noteField, placeErrors, timeOf, zone } from './fields.js';
import { formDialog } from './form_dialog.js';
import { toast } from './toast.js';

const bufferSize = 1000;

export const canBackfill = (job) => Boolean(job.definition.schedule) && !job.definition.schedule.startsWith('@after');

// some lists due times: all of a few, and the first and last of many.
function some(due) {
  const item = (t) => h('li', null, fullTime(t));
  return h('ol', { 'aria-label': 'Due times' }, due.length <= 6 ? due.map(item)
    : [due.slice(0, 3).map(item), h('li', { class: 'faint' }, `and ${(due.length - 5).toLocaleString('en')} more, up to`), due.slice(-2).map(item)]);
}

// dropped is how many of count executions the buffer of a job has no room for.
function dropped(job, count) {
  const st = job.state;
  return Math.min(count, count + st.buffered - (st.unfinished ? 0 : 1) - (job.definition.buffer_max || bufferSize));
}

export async function backfill(shown) {
  let job = shown;
  const from = field({ name: 'from', label: 'From', type: 'datetime-local', value: localText(new Date(now() - 86_400_000)) });
  const to = field({ name: 'to', label: 'To, inclusive', type: 'datetime-local', value: localText(new Date(now())) });
  const overlap = field({ name: 'overlap', label: 'Run them', wide: true, options: [['buffer_all', 'one after the other (up to 1,000)'], ['queue', 'in a queue (up to 100,000)'], ['allow_all', 'side by side (up to 1,000)']] });
  const note = field({ ...noteField, wide: true });
  const fields = [from, to, overlap, note];
  const preview = h('div', { class: 'preview wide', role: 'status' });
  const key = crypto.getRandomValues(new Uint32Array(4)).join('-'); // with it, a second try runs no due time twice
  const base = `/jobs/${path(job.id)}`;
  let seen = null; // the request that the preview shows; only that one can start
  let wasLost = false; // an answer

  const act = () => post(`${base}:backfill`, { ...seen, note: note.value || undefined }, { 'Idempotency-Key': key }).catch((problem) => {
    wasLost ||= problem.uncertain;
    throw Object.assign(problem, { advice: problem.uncertain && 'If this form sends again, no due time runs twice.' });
  });
  async function check() {
    const before = job.definition.schedule;
    job = await getCurrent(base);
    if (job.definition.schedule === before && seen) return;
    change();
    throw new Error('Nothing was started, because the due times have changed meanwhile. Look at them again.');
  }

  const dialog = formDialog({
    name: 'backfill', title: `Run ${job.id} for past times`, confirm: 'Start', fields, check, act,
    body: [
      h('p', null, 'This backfill runs the job for each due time in a range, also for those that have run already.'),
      h('div', { class: 'fields' }, from.node, to.node, overlap.node, preview, note.node),
    ],
  });

  async function read() {
    const request = { from: timeOf(from), to: timeOf(to), overlap: overlap.value };
    return { request, due: (await compute(`${base}:backfill`, { ...request, dry_run: true }, { 'Idempotency-Key': key })).due || [] };
  }
  function show({ request, due }) {
    seen = request;
    const lost = request.overlap === 'buffer_all' ? dropped(job, due.length) : 0;
    swap(preview, h('p', { class: 'strong' }, due.length ? plural(due.length, 'due time') : `No due time in this range${wasLost ? ' is left' : ''}`),
      wasLost && h('p', { class: 'remark' }, 'This leaves out what the request without an answer has started.'),
      h('p', { class: 'faint' }, job.schedule_in_words), due.length > 0 && some(due), h('p', { class: 'hint' }, `Shown in your time zone, ${zone()}.`),
      lost > 0 && h('p', { class: 'remark' }, `The job’s buffer has no room for ${lost.toLocaleString('en')} of them, so they may be dropped. A queue has room for all.`),
      job.definition.placement?.every_node && h('p', { class: 'remark' }, 'Each of them runs on every node.'),
      job.state.holds_all && h('p', { class: 'remark' }, 'They wait until you resume the job.'));
    dialog.yes.disabled = !due.length;
    if (due.length) setText(dialog.yes, `Run ${plural(due.length, 'due time')}`);
  }
  const fail = (problem) => swap(preview, h('p', { class: 'faint' }, placeErrors(problem, fields) ? 'Correct the range to see its due times.' : problem.message));
  const look = latest(read, show, fail);
  function change() {
    seen = null;
    dialog.yes.disabled = true;
    setText(dialog.yes, 'Start');
    for (const f of fields) f.complain('');
    look();
  }
  for (const f of [from, to, overlap]) f.input.addEventListener('input', change);
  swap(preview, h('p', { class: 'faint' }, 'Counting the due times…'));
  change();

  const done = await dialog.done;
  if (!done) return null;
  if (done.count) toast(`Backfilling ${job.id}: ${plural(done.count, 'execution')}${wasLost ? ', besides any of the earlier request' : ''}`);
  else toast(`An earlier request has already started this backfill of ${job.id}`, 'warn');
  return done;
}
