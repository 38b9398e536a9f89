// The first page: is all well?

import { complainIn, count, empty, executionsHref, h, now, plural, setNow, swap, when } from './dom.js';
import { get, query } from './api.js';
import { activityCard } from './activity.js';
import { attentionCard, ofBacklog, ofCluster, ofErrors, ofGroups, ofJobs, ofKinds, ofStranded, readErrors, readGroups } from './attention.js';
import { groupsHref, groupsTable } from './groups.js';
import { newJobLink } from './job_actions.js';
import { byUrgency, jobsHref, kindsTable, withGroups } from './kinds.js';
import { ifCounted, sum, whyNotCounted } from './numbers.js';

const kindsAtFirst = 6; const concernsAtFirst = 5;

export function overviewPage() {
  let allKinds = false; let turn = 0;
  const error = h('div'); const verdict = h('h1', null, 'Overview'); const facts = h('p', { class: 'faint' });
  const kept = h('section', { class: 'card', id: 'kept', hidden: true }); const work = h('section', { class: 'card flush', id: 'kinds', 'aria-label': 'Kinds of work', hidden: true });
  const again = () => update().catch(complainIn(error));
  const attention = attentionCard(concernsAtFirst); const activity = activityCard(undefined, again);
  activity.node.hidden = true;

  async function read() {
    const status = get('/cluster');
    const numbers = status.then(async (st) => await ifCounted(st, () => Promise.all([get('/kinds'), activity.read()])) || [{ items: [] }, null, await readKept()]);
    return Promise.all([status, readGroups(), readErrors(), numbers]);
  }

  async function update() {
    const mine = ++turn;
    const [st, groups, errors, [{ items }, graph, history]] = await read().catch((e) => { judge('unknown', 'The state is unknown'); throw e; });
    if (mine !== turn) return; // the period has changed since
    setNow(st.now);
    swap(error);
    const kinds = byUrgency(withGroups(items, groups.all));
    const concerns = [...ofCluster(st), ...ofStranded(st.waiting), ...ofGroups(groups.all), ...ofErrors(errors, groups.all), ...ofJobs(st),
      ...(graph ? ofKinds(kinds, st.waiting) : ofBacklog(groups.all, st.waiting))];
    if (concerns.length) judge(concerns.some((c) => c.tone === 'bad') ? 'bad' : 'warn', `${plural(concerns.length, 'thing needs', 'things need')} attention`);
    else judge('good', st.partial ? 'None of your work has failed or is blocked' : 'All is well');
    swap(facts, factsOf(st, graph && kinds).flatMap((fact, i) => [i > 0 && ' · ', h('span', { class: 'nowrap' }, fact)]));
    attention.show(concerns);
    activity.node.hidden = !graph || !kinds.length; kept.hidden = Boolean(graph); work.hidden = !graph && !groups.largest.length;
    if (!graph) {
      swap(kept, keptCounts(history, st));
      swap(work, groupsTable(groups.largest, again), h('p', { class: 'foot' }, h('a', { href: groupsHref({}) }, 'All groups that wait')));
      return;
    }
    if (kinds.length) activity.show(graph, sum(kinds, (k) => k.backlog));
    drawKinds(kinds);
  }

  function judge(tone, text) {
    verdict.className = `verdict ${tone}`;
    swap(verdict, text);
  }

  function drawKinds(kinds) {
    if (!kinds.length) { swap(work, empty('There are no jobs yet', 'A program declares its jobs with Scheduler.Put; PUT api/v1/jobs/ID does the same.'), h('p', { class: 'foot first' }, newJobLink())); return; }
    const more = h('button', { type: 'button', class: 'plain', 'data-key': 'more kinds', 'aria-expanded': String(allKinds), on: { click: () => { allKinds = !allKinds; drawKinds(kinds); } } }, allKinds ? 'Show fewer' : `Show all ${kinds.length} kinds`);
    swap(work, kindsTable(allKinds ? kinds : kinds.slice(0, kindsAtFirst)), kinds.length > kindsAtFirst && h('p', { class: 'foot' }, more));
  }

  const search = h('input', { type: 'search', id: 'find', placeholder: 'Find a job, group or key', 'aria-label': 'Find a job, group or key', autocomplete: 'off' });
  return {
    title: 'Overview', error, update, leave: activity.stop,
    node: h('div', { class: 'overview' },
      h('div', { class: 'head' }, h('div', null, verdict, facts),
        h('form', { role: 'search', on: { submit: (e) => { e.preventDefault(); location.hash = jobsHref({ q: search.value.trim() }); } } }, search)),
      error, h('div', { class: 'pair' }, attention.node, activity.node, kept), work),
  };
}

// factsOf lists what there is, whether or not all is well.
function factsOf(st, kinds) {
  const members = st.members.filter((m) => !m.removed); const up = members.filter((m) => !m.expired).length;
  return [
    h('a', { href: '#/jobs', 'data-key': 'jobs' }, kinds ? plural(sum(kinds, (k) => k.jobs), 'job') : 'Jobs'),
    kinds && `${count(sum(kinds, (k) => k.running))} running`,
    h('a', { href: '#/cluster', 'data-key': 'nodes' }, st.stale ? `${plural(members.length, 'node')}, state unknown` : st.clustered ? `${up} of ${plural(members.length, 'node')} up` : 'a single process'),
    st.backup?.newest && ['backup ', when(st.backup.newest, false)],
  ].filter(Boolean);
}

const readKept = () => get(`/executions:counts${query({ ended_from: new Date(now() - 86_400_000).toISOString(), up_to: 1000 })}`);

// keptCounts shows counts from the history. They replace the graph if the server does not count kinds of work.
function keptCounts(counts, st) {
  const figure = (stage, name, ended) => h('a', { class: 'figure', href: executionsHref({ stage, ended }), 'data-key': `kept ${stage}` },
    h('span', { class: 'value num' }, `${count(counts[stage].count)}${counts[stage].count_is_floor ? '+' : ''}`), h('span', { class: 'name' }, name));
  return [h('h2', null, 'Executions'),
    h('div', { class: 'figures' }, figure('running', 'running'), figure('waiting', 'waiting, also for later'), figure('retrying', 'retrying'), figure('succeeded', 'succeeded in 24 h', '24h'), figure('failed', 'failed in 24 h', '24h')),
    h('p', { class: 'faint remark' }, whyNotCounted(st), ' So these numbers count what the history has kept.')];
}
