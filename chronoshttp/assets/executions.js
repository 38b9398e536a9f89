// Executions of all jobs: how many are in which stage, why they have failed, and what to do about them.

import { absolute, complainIn, count, empty, executionHref, executionsHref, h, jobLink, now, plural, setText, swap, when } from './dom.js';
import { pageParams } from './address.js';
import { get, may, query } from './api.js';
import { trueCounts } from './true_counts.js';
import { bulkBar } from './bulk.js';
import { amountText, countTaken } from './bulk_counts.js';
import { errorMatches } from './error_search.js';
import { formerList, formerMatches } from './former_matches.js';
import { groupNotice } from './groups.js';
import { ledger } from './ledger.js';
import { nothingFound, searchedNote, searchingNote } from './payload_search.js';
import { payloadSearch, wholeHistory } from './payload_matches.js';
import { unfolder } from './phone.js';
import { prunedNote } from './pruned.js';
import { notOwedNote } from './restored.js';
import { countNeverRan } from './risks.js';

const pageSize = 50; const rowBound = 1000; const groupSize = 5;

// stages have the parameter of the API, the name, and the statuses that can be told apart.
const stages = [
  ['', 'All'], ['waiting', 'Waiting'], ['running', 'Running'], ['retrying', 'Retrying'], ['failed', 'Failed', ['failed', 'timed_out', 'lost']], ['succeeded', 'Succeeded'],
  ['other', 'Canceled or not run', ['canceled', 'terminated', 'skipped', 'missed', 'dropped']],
];
const unfinished = (stage) => ['waiting', 'running', 'retrying'].includes(stage);

const hour = 3_600_000;
const periods = [['', 'at any time'], ['1h', 'in the last hour', hour], ['24h', 'in the last 24 hours', 24 * hour], ['7d', 'in the last 7 days', 168 * hour], ['between', 'between two times']];

// ofLinks has the filters without a field, which the links of findings and resumes set.
const ofLinks = { origin: '', due_from: '', due_to: '', since: '' };
const names = ['stage', 'kind', 'job', 'group', 'key', 'awaited_by', 'status', 'ended', 'from', 'to', 'error', 'text', 'payload', 'never_ran', 'owed', 'expired', 'kept_steps', ...Object.keys(ofLinks)];

// fromAddress reads the filter, which lives in the address so that it can be sent to a colleague.
function fromAddress() {
  const params = pageParams();
  const f = Object.fromEntries(names.map((name) => [name, params.get(name) || '']));
  if (!stages.some(([stage]) => stage === f.stage)) f.stage = '';
  if (!periods.some(([period]) => period === f.ended)) f.ended = '';
  if (!statusesOf(f.stage).includes(f.status)) f.status = '';
  if (f.never_ran !== 'true' || f.stage !== 'other') f.never_ran = '';
  if (f.owed !== 'true' || !statusesOf(f.stage).length) f.owed = '';
  if (!['true', 'false'].includes(f.expired) || !statusesOf(f.stage).length) f.expired = '';
  if (f.kept_steps !== 'true' || f.stage !== 'failed') f.kept_steps = '';
  for (const bound of ['from', 'to', 'due_from', 'due_to', 'since']) if (!instant(f[bound])) f[bound] = ''; // or a question would name a bound that its call lacks
  return f;
}

const statusesOf = (stage) => stages.find(([one]) => one === stage)[2] || [];
const instant = (t) => (Number.isNaN(new Date(t).getTime()) ? undefined : new Date(t).toISOString());

// scopeOf returns the parameters that all stages share.
function scopeOf(f) {
  const length = periods.find(([period]) => period === f.ended)[2];
  const ends = f.ended === 'between' ? { ended_from: instant(f.from), ended_to: instant(f.to) } : { ended_from: length && instant(now() - length) };
  if (f.since && !(Date.parse(ends.ended_from) > Date.parse(f.since))) ends.ended_from = f.since;
  return { kind: f.kind, job: f.job, group: f.group, key: f.key, awaited_by: f.awaited_by, error: f.text, payload: f.payload, ...ends };
}

// selectionOf returns the parameters of the list. Unfinished executions have no end to select by.
const selectionOf = (f) => ({
  ...scopeOf(unfinished(f.stage) ? { ...f, ended: '' } : f), stage: f.stage, status: f.status, error_group: f.error,
  never_ran: f.never_ran, owed: f.owed, expired: f.expired, kept_steps: f.kept_steps, origin: f.origin, from: f.due_from, to: f.due_to, ...(f.owed && { dismissed: false }),
});

// inWords describes a filter beyond its stage.
function inWords(f) {
  const period = f.ended === 'between' ? [f.from && `from ${f.from.replace('T', ' ')}`, f.to && `until ${f.to.replace('T', ' ')}`].filter(Boolean).join(' ')
    : f.ended && periods.find(([one]) => one === f.ended)[1];
  return [f.job ? `of the job ${f.job}` : !f.kind && 'of all jobs', f.kind && `of the handler ${f.kind}`, f.group && `in the group ${f.group}`, f.key && `with the key ${f.key}`,
    f.awaited_by && `that are children of ${f.awaited_by}`, f.status && `with the status ${f.status.replace('_', ' ')}`,
    f.never_ran && 'that never ran', f.owed && 'that no later run has made up for', f.origin && `with the origin ${f.origin}`,
    f.expired && (f.expired === 'true' ? 'that have expired' : 'that have not expired'), f.kept_steps && 'that have failed again with the errors of their failed steps',
    f.due_from && `and were due from ${absolute(new Date(f.due_from))}`, f.due_to && `up to ${absolute(new Date(f.due_to))}`, f.since && `that ended since ${absolute(new Date(f.since))}`,
    period && !unfinished(f.stage) && `that ended ${period}`, f.error && `with the error “${f.error}”`, f.text && `whose error contains “${f.text}”`,
    f.payload && `whose payload contains “${f.payload}”`].filter(Boolean).join(' ');
}

const shownCount = (n) => `${count(n.count)}${n.count_is_floor ? '+' : ''}`;
const sum = (all) => ({ count: all.reduce((total, n) => total + n.count, 0), count_is_floor: all.some((n) => n.count_is_floor) });
const nouns = { '': '', waiting: 'waiting ', running: 'running ', retrying: 'retrying ', failed: 'failed ', succeeded: 'successful ', other: 'canceled or never started ' };
const nounOf = (f) => (f.never_ran ? 'due time' : `${nouns[f.stage]}execution`);

function whyNone(f) {
  if (f.text) return 'An error may name only an ID, so this does not tell whether the work was done.';
  return f.job || f.group || f.key ? 'A job, group or key must match exactly.' : '';
}

const countStages = (params, signal) => get(`/executions:counts${query(params)}`, signal);

export function executionsPage() {
  const f = fromAddress();
  let rows = pageSize; let groups = groupSize;
  let reading; // aborts the newest read
  let payloadsHidden; // a search in payloads has left out jobs
  let noted; // the time of the search that searchState describes
  const error = h('div'); const causes = h('div', { class: 'by-error' }); const group = h('div'); const truth = h('div', { class: 'after-list' }); const searchState = h('div', { role: 'status' }); const title = h('div', { class: 'listhead' }); const list = h('div', { id: 'runs' });
  const results = h('section', { class: 'card', 'aria-labelledby': 'found' }, title, list);
  const again = () => read().catch(complainIn(error));
  const inErrors = errorMatches(); const search = payloadSearch(beginSearch); const readFormer = formerMatches();
  const searchAgain = () => { search.forget(); return again(); };
  const bulk = bulkBar(() => { search.recount(); return again(); });
  const errorsCard = h('section', { class: 'card', id: 'causes' }); const errorsTitle = h('span'); const errorsButton = unfolder(errorsCard, errorsTitle);
  const form = filterForm(f, choose);
  const tabs = stages.map(([stage, name]) => h('button', { type: 'button', class: 'stage', 'data-stage': stage || 'all', on: { click: () => choose({ stage, status: '', error: '', never_ran: '', owed: '', expired: '', kept_steps: '', ...ofLinks }) } },
    h('span', { class: 'name' }, name), ' ', h('span', { class: 'value num' }, '–')));

  function choose(changes) {
    Object.assign(f, changes);
    history.replaceState(null, '', executionsHref(f));
    rows = pageSize; groups = groupSize;
    mark();
    again();
  }

  function mark() {
    tabs.forEach((tab, i) => tab.setAttribute('aria-pressed', stages[i][0] === f.stage));
    form.mark();
  }

  async function read() {
    reading?.abort();
    reading = new AbortController();
    const { signal } = reading;
    if (!f.payload) { search.forget(); inErrors.stop(); }
    try {
      await readAndDraw({ ...f }, signal);
    } catch (problem) {
      if (signal.aborted) return;
      swap(searchState);
      noted = undefined;
      throw Object.assign(problem, { retry: searchAgain });
    }
  }

  // beginSearch removes the earlier result, whose buttons would act without the text.
  function beginSearch() {
    swap(error); swap(causes); swap(searchState, searchingNote());
    noted = undefined;
    inErrors.show(f);
    results.hidden = true;
    for (const tab of tabs) setText(tab.lastChild, '–');
  }

  async function readAndDraw(asked, signal) {
    const scope = scopeOf(asked); const selection = selectionOf(asked);
    const source = asked.payload ? await search.source(asked, signal) : wholeHistory(signal);
    const ask = (method, params) => (method === 'counts' ? source.count(countStages, params) : get(`/executions:${method}${query(params)}`, signal));
    const restored = asked.owed && (await get('/cluster', signal)).restored;
    const causesOf = !asked.payload && ['', 'failed', 'retrying'].includes(asked.stage) && { ...asked, stage: asked.stage || 'failed' };
    const [counts, found, errors, narrowed, replaced, dismissed, ofGroup, inTruth, dueTimes, taken] = await Promise.all([
      ask('counts', scope), source.list(selection, rows),
      causesOf && !asked.error && ask('errors', { ...selectionOf(causesOf), limit: groups }),
      ['error', 'status', 'never_ran', 'owed', 'expired', 'kept_steps', ...Object.keys(ofLinks)].some((name) => asked[name]) && ask('counts', selection),
      asked.stage === 'failed' && ask('counts', { ...selection, replaced: true }),
      asked.stage === 'failed' && !asked.owed && ask('counts', { ...selection, dismissed: true }),
      asked.group && groupNotice(asked.job, asked.group, again), trueCounts(asked),
      asked.never_ran && source.count(countNeverRan, selection), source.count(countTaken, selection),
    ]);
    found.former = !signal.aborted && await readFormer(asked, found, signal);
    if (signal.aborted) return; // a newer read has begun
    swap(error);
    payloadsHidden = source.payloadsHidden || counts.payloads_hidden;
    if (!asked.payload || noted !== source.at) swap(searchState, asked.payload && searchedNote({ ...source, payloadsHidden }, searchAgain)); // or a screen reader repeats it
    noted = source.at;
    results.hidden = false;
    const endedOnly = scope.ended_from || scope.ended_to;
    const countOf = (all, stage) => (stage ? all[stage] : sum(stages.slice(1).filter(([one]) => !endedOnly || !unfinished(one)).map(([one]) => all[one])));
    tabs.forEach((tab, i) => {
      const n = countOf(counts, stages[i][0]);
      setText(tab.firstChild, i === 0 && endedOnly ? 'All that ended' : stages[i][1]);
      setText(tab.lastChild, shownCount(n));
      tab.classList.toggle('some', n.count > 0);
    });
    drawCauses(causesOf, errors);
    swap(group, ofGroup, notOwedNote(restored));
    swap(truth, inTruth);
    drawList(asked, found, dueTimes || countOf(narrowed || counts, asked.stage), replaced ? replaced.failed.count : 0, dismissed ? dismissed.failed.count : 0, countOf(counts, '').count, taken);
  }

  // actOn returns the button for all executions of a filter, if their stage has an action.
  function actOn(filter, label, props, action = unfinished(filter.stage) ? 'cancel' : ['failed', 'other'].includes(filter.stage) && 'redrive') {
    const start = () => bulk.start({ action, selection: selectionOf(filter), noun: nounOf(filter), words: inWords(filter), payloadsHidden });
    return action && may(action === 'cancel' ? 'cancel' : 'redrive') && h('button', { type: 'button', ...props, on: { click: start } }, label(action));
  }

  function drawCauses(filter, errors) {
    if (!errors?.items?.length) { swap(causes); return; }
    const cause = (g) => h('li', null,
      h('span', { class: 'value num' }, shownCount({ count: g.count, count_is_floor: errors.count_is_floor })),
      h('div', null, h('a', { href: executionsHref({ ...filter, error: g.pattern }), class: 'pattern', 'data-key': `error ${g.pattern}` }, g.pattern),
        h('div', { class: 'faint' }, g.jobs === 1 ? jobLink(g.example.job) : plural(g.jobs, 'job'), g.last_end && [' · last ', when(g.last_end, false)], ' · ',
          h('a', { href: executionHref(g.example.id), 'data-key': `example ${g.pattern}` }, 'example'))),
      h('span', { class: 'buttons' }, filter.stage === 'retrying' && actOn({ ...filter, error: g.pattern }, () => 'Retry these now', { class: 'small', 'data-key': `retry ${g.pattern}` }, 'retry'),
        filter.expired !== 'true' && actOn({ ...filter, error: g.pattern }, (action) => (action === 'cancel' ? 'Cancel these' : 'Run these again'), { class: 'small', 'data-key': `repair ${g.pattern}` }),
        filter.stage === 'failed' && actOn({ ...filter, error: g.pattern }, () => 'Dismiss these', { class: 'small', 'data-key': `dismiss ${g.pattern}` }, 'dismiss')));
    const heading = filter.stage === 'failed' ? 'Failures by error' : 'Retries by error';
    setText(errorsTitle, `${heading} (${count(errors.groups)})`);
    if (!causes.firstChild) swap(causes, errorsButton, errorsCard);
    swap(errorsCard, h('h2', { class: 'wide-only' }, heading), h('ul', { class: 'causes' }, errors.items.map(cause)),
      errors.count_is_floor && h('p', { class: 'faint remark' }, 'Only the newest 10,000 were grouped. Choose a job or a shorter period to see the others.'),
      errors.groups > errors.items.length && h('p', { class: 'more' }, groups < rowBound
        ? h('button', { type: 'button', class: 'small', 'data-key': 'more errors', on: { click: () => { groups = Math.min(rowBound, groups + pageSize); again(); } } }, `Show more of ${plural(errors.groups, 'error')}`)
        : `These are the most frequent of ${plural(errors.groups, 'error')}.`));
  }

  // drawList shows n executions. taken counts those that the buttons run.
  function drawList(asked, found, n, replaced, dismissed, inAllStages, taken) {
    const hasExpired = asked.expired === 'true';
    const all = replaced && taken.count > 0 && taken.count === n.count - replaced && !n.count_is_floor ? `the other ${count(taken.count)}` : amountText(n, taken);
    const label = (action) => (action === 'cancel' ? `Cancel ${amountText(n)}` : asked.never_ran ? `Run ${all} now` : `Run ${asked.stage === 'other' ? 'these' : all} again`);
    swap(title, h('div', null, h('h2', { id: 'found' }, `${n.count_is_floor ? 'At least ' : ''}${plural(n.count, nounOf(asked))}${asked.never_ran ? ' to run' : ''}`),
      h('p', { class: 'faint' }, inWords(asked), asked.awaited_by && [' ', h('a', { href: executionHref(asked.awaited_by), 'data-key': 'parent' }, 'Show the parent')], asked.error && [' ', h('a', { href: executionsHref({ ...asked, error: '' }), 'data-key': 'any error' }, 'Show all errors')]),
      replaced > 0 && h('p', { class: 'faint' }, `Newer triggers have replaced ${n.count_is_floor ? 'at least ' : ''}${count(replaced)} of them, which ${replaced === 1 ? 'needs' : 'need'} no repair.`),
      dismissed > 0 && h('p', { class: 'faint' }, `Somebody has dismissed ${n.count_is_floor ? 'at least ' : ''}${count(dismissed)} of them.`)),
    (n.count > replaced || n.count_is_floor || (!replaced && !asked.never_ran && found.items.length > 0)) && h('span', { class: 'buttons' },
      asked.stage === 'retrying' && actOn(asked, () => `Retry ${all} now`, { id: 'retry-all', 'data-key': 'retry all', class: 'primary' }, 'retry'),
      actOn(asked, label, { id: 'all', 'data-key': 'all', class: !hasExpired && (asked.stage === 'failed' || asked.never_ran) && 'primary' }),
      ['failed', 'other'].includes(asked.stage) && (dismissed < n.count || n.count_is_floor || !dismissed) && actOn(asked, () => (n.count === 1 ? 'Dismiss it' : 'Dismiss all'), { id: 'dismiss-all', 'data-key': 'dismiss all', class: hasExpired && 'primary' }, 'dismiss')));
    const more = rows < rowBound ? h('button', { type: 'button', 'data-key': 'more', on: { click: () => { rows = Math.min(rowBound, rows + 2 * pageSize); again(); } } }, 'Show more')
      : `These are the newest ${count(rowBound)}. Narrow the filter to see others.`;
    swap(list, found.items.length ? [ledger('Executions, newest first', found.items, { job: asked.job, ends: true, after: again }), found.more && h('p', { class: 'more' }, more)]
      : !found.former.length && (asked.payload ? nothingFound(inAllStages) : empty('None', whyNone(asked))), formerList(found.former, asked.job, again), prunedNote(found));
  }

  mark();
  return {
    title: 'Executions', error, update: read, leave: () => { form.stop(); reading?.abort(); search.forget(); inErrors.stop(); },
    node: h('div', { class: 'listpage' }, h('div', { class: 'head bare' }, h('h1', null, 'Executions'), unfolder(form.node, 'Filter')), error,
      h('div', { class: 'stages', role: 'group', 'aria-label': 'Stage' }, tabs), truth, form.node, group, bulk.node, searchState, inErrors.node, causes, results),
  };
}

// filterForm has the fields of a filter, and calls choose when one of them has changed.
function filterForm(f, choose) {
  let timer;
  const fields = {};
  // A field drops line ends, and typed texts are trimmed. A group's name may have line ends and outer spaces, so a value from the address stays until it is edited.
  const valueOf = (name, el) => (el.value === f[name].replace(/[\r\n]/g, '') ? f[name] : el.value.trim());
  const send = () => { clearTimeout(timer); choose(Object.fromEntries(Object.entries(fields).map(([name, el]) => [name, valueOf(name, el)]))); };
  // A search in payloads is slow, so it starts when the user has finished with a field, and not after each key.
  const waits = () => Boolean(fields.payload?.value);
  const typed = {
    input: () => { clearTimeout(timer); if (!waits()) timer = setTimeout(send, 300); },
    change: () => { if (waits()) send(); },
  };
  const field = (name, text, el) => { fields[name] = el; el.id = name; el.value = f[name]; return h('label', { for: name }, text, el); };
  const exact = (name, text, placeholder = 'any') => field(name, text, h('input', { type: 'search', placeholder, autocomplete: 'off', spellcheck: 'false', on: typed }));
  const time = (name, text) => field(name, text, h('input', { type: 'datetime-local', on: typed }));
  const only = (name, text, ifTrue, ifFalse) => field(name, text, h('select', { on: { change: send } },
    h('option', { value: '' }, 'any'), h('option', { value: 'true' }, ifTrue), ifFalse && h('option', { value: 'false' }, ifFalse)));
  const node = h('form', { class: 'filter even', role: 'search', on: { submit: (e) => { e.preventDefault(); send(); } } },
    f.kind ? exact('kind', 'Handler') : null, exact('job', 'Job'), exact('group', 'Group'), exact('key', 'Key'), f.awaited_by ? exact('awaited_by', 'Children of') : null, exact('text', 'Error contains'),
    may('payload') || f.payload ? exact('payload', 'Payload contains', 'text, then Enter') : null,
    field('ended', 'Ended', h('select', { on: { change: send } }, periods.map(([value, text]) => h('option', { value }, text)))), time('from', 'From'), time('to', 'Until'),
    field('status', 'Status', h('select', { on: { change: send } })), only('never_ran', 'Due times', 'never ran'), only('owed', 'Repair', 'still needed'),
    only('expired', 'Expiry', 'expired', 'not expired'), only('kept_steps', 'Failed steps', 'not repeated last time'));
  function mark() {
    const statuses = statusesOf(f.stage);
    for (const name of ['never_ran', 'owed', 'expired', 'kept_steps']) fields[name].value = f[name];
    fields.kept_steps.parentElement.hidden = f.stage !== 'failed';
    fields.never_ran.parentElement.hidden = f.stage !== 'other';
    fields.text.parentElement.hidden = Boolean(f.never_ran) && !f.text;
    for (const el of [fields.owed, fields.expired]) el.parentElement.hidden = !statuses.length;
    fields.status.replaceChildren(...['', ...statuses].map((value) => h('option', { value, selected: value === f.status }, value.replace('_', ' ') || 'any')));
    fields.status.parentElement.hidden = !statuses.length;
    for (const el of [fields.from, fields.to]) el.parentElement.hidden = f.ended !== 'between';
  }
  return { node, mark, stop: () => clearTimeout(timer) };
}
