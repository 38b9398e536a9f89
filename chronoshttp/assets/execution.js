// One execution: what went wrong, what it is about, and what has happened.

import { at, complainIn, count, executionHref, executionsHref, facts, groupHref, h, jobLink, path, plural, section, span, swap, table, when } from './dom.js';
import { get, may } from './api.js';
import { lasted, lateness } from './charts.js';
import { childCounter, childrenCard } from './children.js';
import { isSettled, outcome } from './execution_outcome.js';
import { story } from './execution_story.js';
import { pauseOf } from './groups.js';
import { awaitsRetry, noOutputText, statusChip } from './status.js';

const pollEvery = 3000; // no event tells of progress, logs and output
const related = 50; // parents and followers that are shown

// steadyPart draws only when its state has changed, because somebody may be reading a long error or log.
function steadyPart(id) {
  const node = h('div', { id }); let drawn;
  function show(state, draw) {
    const mark = JSON.stringify(state);
    if (mark !== drawn) swap(node, draw());
    drawn = mark;
  }
  return { node, show };
}

const unless = (status) => (e) => { if (e.status === status) return null; throw e; };

export function executionPage(id) {
  const base = `/executions/${path(id)}`;
  const error = h('div'); const head = h('div', { class: 'head' }, h('h1', null, 'Execution'));
  const top = steadyPart('outcome'); const history = steadyPart('story');
  const about = h('section', { class: 'card', 'aria-label': 'Summary' }); const inner = h('div'); const parents = h('div'); const followers = h('div');
  const children = h('div', { id: 'children' }); const countChildren = childCounter();
  const output = textCard('Output'); const log = textCard('Log of the running attempt'); const payload = textCard('Payload');
  const again = () => update().catch(complainIn(error));
  let timer; let left = false; let read = null; let uncounted = null; let isCounting = false;

  // A count may take seconds, or fail, so the page does not wait for it. Only one runs at a time.
  async function showChildren(newest) {
    uncounted = newest;
    if (isCounting) return;
    isCounting = true;
    while (uncounted && !left) {
      const x = uncounted; uncounted = null;
      await countChildren(x).catch(unless(403)).then((counts) => swap(children, counts && childrenCard(x, counts))).catch(complainIn(children));
    }
    isCounting = false;
  }

  async function update() {
    clearTimeout(timer);
    const x = await get(base); const mayNeedHelp = x.status !== 'succeeded';
    const [before, after, job, pause, settled] = await Promise.all([x.parents && get(`${base}:parents?limit=${related}`), x.final && get(`${base}:followers?limit=${related}`),
      mayNeedHelp ? get(`/jobs/${path(x.job)}`).catch(unless(404)) : null, mayNeedHelp && x.group ? pauseOf(x.job, x.group) : null, isSettled(x)]);
    if (!x.has_payload || !x.attempt) read = null; // a newer trigger can replace one that has not started
    if (x.has_payload && may('payload')) read ??= await get(`${base}:payload`).catch(unless(403));
    clearTimeout(timer);
    if (!x.final && !left) timer = setTimeout(() => { if (!document.hidden) again(); }, pollEvery);
    swap(error);
    body.hidden = false;
    swap(head, h('div', null, h('h1', null, 'Execution of ', jobLink(x.job)), statusChip(x)));
    const lasting = { ...x, progress: null, output: null, output_base64: null, running_log: null };
    top.show([lasting, awaitsRetry(x), job?.state.paused, job?.state.generation, pause, settled], () => outcome({ ...x, settled }, job, pause, again));
    history.show(lasting, () => story(x));
    swap(about, summary(x));
    showChildren(x);
    swap(inner, internals(x));
    swap(parents, before && parentsCard(x, before.items));
    swap(followers, after && followersCard(after));
    log.show(x.status === 'running' && x.running_log);
    output.show(x.output ?? x.output_base64, outputNote(x));
    payload.show(read && (read.payload ?? read.payload_base64), payloadNote(x, read));
  }

  const body = h('div', { hidden: true }, top.node, about, children, section('What has happened', history.node), log.node, payload.node, output.node, parents, followers,
    h('details', { class: 'card', id: 'details' }, h('summary', null, h('h2', null, 'Details'), h('span', { class: 'faint note' }, 'origin, node and versions')), inner));
  return {
    title: 'Execution', error, update, leave: () => { left = true; clearTimeout(timer); },
    node: h('div', null, h('nav', { class: 'crumbs one-line', 'aria-label': 'Breadcrumb' }, h('a', { href: '#/executions' }, 'Executions'), ' / ', h('span', { 'aria-current': 'page' }, id)), error, head,
      body),
  };
}

// textCard shows a text that may grow. It keeps its place, and follows the end while that is in view.
function textCard(title) {
  const pre = h('pre', { tabindex: 0, role: 'region', 'aria-label': title }); const remark = h('p', { class: 'faint remark' });
  const node = section(title, pre, remark);
  let shown = '';
  return {
    node,
    show(text, note = '') {
      const follows = shown !== '' && pre.scrollTop + pre.clientHeight >= pre.scrollHeight - 4;
      node.hidden = !text && !note; pre.hidden = !text; remark.hidden = !note;
      swap(remark, note);
      if (shown === (text || '')) return;
      shown = text || '';
      swap(pre, shown);
      if (follows) pre.scrollTop = pre.scrollHeight;
    },
  };
}

function outputNote(x) {
  if (!x.output && !x.output_base64) return noOutputText(x);
  const running = x.status === 'running';
  return [running && 'So far, a few seconds late.', x.output_base64 && 'It is not text, and shown in base64.',
    x.output_truncated && (running ? 'This is only its beginning.' : 'The output was longer; the rest was not kept.')].filter(Boolean).join(' ');
}

function payloadNote(x, read) {
  if (!x.has_payload) return '';
  if (!read) return 'It has a payload of its own. To show it, the program must set Config.AllowPayloads, and allow you the action “payload”.';
  if (read.payload_base64) return 'It is not text, and shown in base64.';
  if (read.payload === undefined) return 'It was not kept.';
  return read.payload ? '' : 'It is empty.';
}

const summary = (x) => facts([
  x.group && ['Group', h('a', { href: groupHref(x.group), class: 'group', 'data-key': 'group' }, x.group)],
  x.key && ['Key', h('a', { href: executionsHref({ key: x.key }), 'data-key': 'key' }, x.key)], ['Due', when(x.at || x.due)],
  x.count > 1 && ['Covers', [`${x.count_is_floor ? 'at least ' : ''}${plural(x.count, 'due time')} up to `, at(x.range_to)]],
  x.waiting === 'signal' ? ['Timeout of its wait', x.ready_at ? when(x.ready_at) : 'none']
    : x.status === 'pending' && x.ready_at && x.ready_at !== x.at && [x.sleeping ? 'Wakes up' : 'Not before', when(x.ready_at)], x.ended_at && ['Ended', when(x.ended_at)],
  x.call_at && ['Batch fills until', when(x.call_at)],
  x.progress && ['Progress', [`${count(x.progress.done)}${x.progress.total ? ` of ${count(x.progress.total)}` : ''}, `, at(x.progress.at)]],
  x.max_attempts > 0 && ['Own limit', plural(x.max_attempts, 'attempt')], x.timeout && ['Own timeout', x.timeout],
  x.actor && ['Requested by', x.actor], x.note && ['Note', x.note], x.canceled_by && ['Canceled by', x.canceled_by], x.redriven_by && ['Run again by', x.redriven_by],
  x.dismissed_by && ['Dismissed by', x.dismissed_by], ['ID', h('code', { class: 'clip' }, x.id)],
]);

function internals(x) {
  const late = lateness(x); const took = x.final ? lasted(x) : null;
  return facts([
    ['Origin', x.origin], late !== null && ['Late', span(Math.max(0, late))], took !== null && ['Duration', span(took)],
    (x.node || x.target) && ['Node', x.node || `for ${x.target}`], x.has_checkpoint && !x.steps && ['Checkpoint', 'A further attempt continues from it'],
    ['Definition', `version ${x.version}, generation ${x.generation}`], x.fencing_token > 0 && ['Fencing token', String(x.fencing_token)],
  ]);
}

const relatives = (caption, xs) => table(caption, ['Job', 'Ended', { name: 'Result', class: 'most' }], xs.map((r) => [
  h('div', { class: 'jobcell' }, h('a', { href: executionHref(r.id), class: 'id', 'data-key': `x ${r.id}` }, r.job)), at(r.ended_at), h('div', null, statusChip(r), r.error && h('div', { class: 'wrong' }, r.error)),
]));

const parentsCard = (x, items) => section('Follows', items.length > 0 && relatives('Executions that it follows', items),
  x.parents > items.length && h('p', { class: 'faint remark' }, `${plural(x.parents, 'execution')} in all.`));

const followersCard = (list) => list.items.length > 0 && section('Followed by', relatives('Executions that follow it', list.items),
  list.next_cursor && h('p', { class: 'faint remark' }, `These are the first ${list.items.length}.`));
