// What needs attention, in sentences, each with a link to its repair.

import { count, executionHref, executionsHref, h, now, plural, relative, span, swap } from './dom.js';
import { get, query } from './api.js';
import { groupHref, groupsHref } from './groups.js';
import { isBlocked, jobsHref, kindHref, kindName, trendOf } from './kinds.js';
import { ageOf, endedAs, longWait, paceOf, rounded, sum } from './numbers.js';
import { needsLook, restoreText } from './restored.js';
import { waitText } from './status.js';

const errorBound = 500; // failures and retries that are read
const each = 2; // groups, and errors of a stage, that get a sentence
const groupBound = 10; // of the largest groups, and of the oldest

// A concern has a tone (bad or warn), a sentence, perhaps a detail, and the label and address of its link.
const concern = (tone, text, label, href, detail) => ({ tone, text, label, href, detail });
const name = (text) => h('strong', null, text);
const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const verb = (n, one, many) => (n === 1 ? one : many);

// ofCluster lists what is wrong with nodes, disks and backups.
export function ofCluster(st) {
  const bad = (text, detail) => concern('bad', text, 'See the cluster', '#/cluster', detail);
  const warn = (text, detail) => ({ ...bad(text, detail), tone: 'warn' });
  const members = st.members.filter((m) => !m.removed);
  const { backup } = st; const newest = backup?.newest ? `The newest backup was made ${relative(new Date(backup.newest))}.` : 'There is no backup.';
  const runs = st.running || members.some((m) => m.capacity > 0 && !m.expired);
  return [
    st.error && bad([name(st.node), ' has stopped.'], st.error),
    st.clustered && (st.stale || !st.leader) && bad([name(st.node), ' has no leader. Without one, nothing starts.']),
    st.disk_full && !st.ready && bad(['The disk of ', name(st.node), ' is full, and writes are refused.']),
    members.map((m) => [
      m.expired ? bad(['The node ', name(m.node), ' does not answer.']) : m.held && warn(['The node ', name(m.node), ' misses heartbeats, and gets no work.']),
      m.differs && bad(['The state of ', name(m.node), ' has diverged.'])]),
    (st.warnings || []).map((w) => bad(`${capital(w.problem)}.`)),
    !runs && !st.error && bad(['Nothing starts, because Scheduler.Run does not run on ', st.clustered ? 'any node' : name(st.node), '.']),
    backup?.taken ? bad(`Another scheduler has taken the store of the backups. ${newest}`)
      : backup?.overdue ? bad(backup.failing ? `Backups fail. ${newest}` : `Backups are overdue. ${newest}`) : backup?.failing && warn(`Backups fail. ${newest}`),
    needsLook(st.restored) && { ...bad(restoreText(st.restored)), tone: st.restored.complete ? 'warn' : 'bad' },
    st.behind_seconds > 10 && warn(`Jobs start ${span(1000 * st.behind_seconds)} late, because more is due than the leader can record.`),
  ].flat(2).filter(Boolean);
}

// ofJobs lists the jobs that cannot do their work.
export function ofJobs(st) {
  const stuck = Object.keys(st.trouble || {});
  return [
    st.overdue > 0 && concern('bad', [st.overdue_jobs?.length === 1 ? name(st.overdue_jobs[0]) : plural(st.overdue, 'job'), ` ${verb(st.overdue, 'has', 'have')} not succeeded in time.`], 'See the jobs', jobsHref({ view: 'overdue' })),
    stuck.length > 0 && concern('bad', [stuck.length === 1 ? name(stuck[0]) : plural(stuck.length, 'job'), ' cannot go on.'], 'See why', '#/cluster', st.trouble[stuck[0]]),
  ].filter(Boolean);
}

// ofStranded lists the executions that no running node can take.
export const ofStranded = (waiting) => waiting.filter((w) => w.nobody).map((w) => concern('bad',
  [`Nobody can run ${plural(w.count, 'execution')}: ${verb(w.count, 'it waits', 'they wait')} for `, waitText(w), '.'], 'See the nodes', '#/cluster'));

// readGroups returns the largest and the oldest groups.
export async function readGroups(kind, limit = groupBound) {
  const [largest, oldest] = await Promise.all([undefined, true].map(async (old) => (await get(`/groups${query({ kind, oldest: old, limit })}`)).items));
  return { largest, oldest, all: [...new Map([...largest, ...oldest].map((g) => [JSON.stringify([g.job, g.group, g.node]), g])).values()] };
}

const waited = (g) => [plural(g.backlog, 'item'), ' of ', name(g.group || g.job), ` ${verb(g.backlog, 'has', 'have')} waited ${span(ageOf(g))}`];

// ofGroups lists the groups that wait behind a failure, or for a long time in a pause.
export function ofGroups(groups, kind) {
  const stuck = groups.filter((g) => isBlocked(g) || (g.paused && ageOf(g) >= longWait)).sort((a, b) => isBlocked(b) - isBlocked(a) || b.backlog - a.backlog);
  const one = (g) => {
    if (!isBlocked(g)) return concern('warn', [waited(g), ' for the end of a pause.'], g.group ? 'See the group' : 'See the job', g.group ? groupHref(g) : `#/jobs/${encodeURIComponent(g.job)}`);
    return concern(g.paused || ageOf(g) >= 60_000 ? 'bad' : 'warn', [waited(g), g.blocker.final || g.blocker.attempt < 2 ? ' behind one that has failed.' : ' behind one that keeps failing.'], 'See the item', executionHref(g.blocker.id), g.blocker.error);
  };
  return [...stuck.slice(0, each).map(one), stuck.length > each && concern('warn', 'More groups are blocked or paused.', 'See the groups', groupsHref({ kind }))].filter(Boolean);
}

// readErrors groups the newest unrepaired failures of the last day, and the retries, by their errors.
export async function readErrors(kind, limit = each) {
  const errors = (filter) => get(`/executions:errors${query({ kind, ...filter, up_to: errorBound, limit })}`);
  const [failed, retrying] = await Promise.all([errors({ stage: 'failed', replaced: false, ended_from: new Date(now() - 86_400_000).toISOString() }), errors({ stage: 'retrying' })]);
  return { failed, retrying };
}

// ofErrors returns a concern for each frequent error. It skips a retry that blocks a group, which ofGroups reports.
export function ofErrors({ failed, retrying }, groups, kind) {
  const blockers = new Set(groups.filter(isBlocked).map((g) => g.blocker.id));
  const some = (list, g) => [list.count_is_floor && 'At least ', plural(g.count, 'execution'), ' of ', name(g.example.job), g.jobs > 1 && ` and ${plural(g.jobs - 1, 'other job')}`];
  const failedHref = (error) => executionsHref({ stage: 'failed', kind, ended: '24h', error });
  const tone = (g) => (now() - Date.parse(g.last_end) < 3_600_000 ? 'bad' : 'warn'); // after an hour, the cause is probably gone
  const others = failed.groups - failed.items.length;
  return [
    ...failed.items.map((g) => concern(tone(g), [some(failed, g), ` failed, ${g.count > 1 ? 'the last ' : ''}${relative(new Date(g.last_end)).replace('now', 'just now')}.`], 'Repair', failedHref(g.pattern), g.pattern)),
    others > 0 && concern('warn', `Executions failed with ${plural(others, 'other error')}.`, 'See all', failedHref()),
    ...retrying.items.filter((g) => g.count > 1 || (g.example.attempt > 2 && !blockers.has(g.example.id))) // a single early retry is normal work
      .map((g) => concern('warn', [some(retrying, g), ` ${verb(g.count, 'waits', 'wait')} for a retry.`], 'See the retries', executionsHref({ stage: 'retrying', kind, error: g.pattern }), g.pattern)),
  ].filter(Boolean);
}

// ofKinds lists old backlogs that no other sentence explains, runs that were left out, and kinds that got slower.
export function ofKinds(kinds, waiting) {
  const explained = (k) => k.blocked + k.held + sum(waiting.filter((w) => w.nobody && w.handler === k.name), (w) => w.count);
  const about = (k, tone, text) => concern(tone, [name(kindName(k.name)), text], 'See the kind', kindHref(k.name));
  return kinds.flatMap((k) => {
    const pace = paceOf(k); const trend = trendOf(k);
    return [
      ageOf(k) >= longWait && explained(k) <= k.backlog / 2
        && about(k, trend.worrying ? 'bad' : 'warn', ` is ${span(ageOf(k))} behind. Its backlog of ${count(k.backlog)} ${trend.verb}${trend.text}.`),
      pace?.slower && about(k, 'warn', ` got ${rounded(pace.factor)} times slower: it takes ${span(pace.takes)}, and took ${span(pace.took)} last week.`),
    ];
  }).concat(ofLeftOut(kinds)).filter(Boolean);
}

// ofLeftOut returns a single concern for the runs that were left out, because one stop makes all kinds miss their runs.
function ofLeftOut(all) {
  const lost = (k) => endedAs(k.last_hour, ['missed', 'dropped']);
  const kinds = all.filter((k) => lost(k) > 0); const n = sum(kinds, lost); const only = kinds.length === 1 ? kinds[0].name : undefined;
  return n > 0 && concern('warn', [plural(n, 'run'), ' of ', only ? name(kindName(only)) : plural(kinds.length, 'kind'), ` ${verb(n, 'was', 'were')} missed or dropped in the last hour.`],
    'See the runs', executionsHref({ kind: only, stage: 'other', ended: '1h' }));
}

// ofBacklog names the oldest backlog that no other concern explains. The page uses it if the server does not count kinds.
export function ofBacklog(groups, waiting) {
  const [group] = groups.filter((g) => !isBlocked(g) && !g.paused && ageOf(g) >= longWait).sort((a, b) => ageOf(b) - ageOf(a));
  const [queue] = waiting.filter((w) => !w.nobody && ageOf(w) >= longWait).sort((a, b) => ageOf(b) - ageOf(a));
  return [
    group && concern('warn', [waited(group), '.'], 'See the group', groupHref(group)),
    queue && concern('warn', [`${plural(queue.count, 'execution has', 'executions have')} waited up to ${span(ageOf(queue))} for `, waitText(queue), '.'], 'See the cluster', '#/cluster'),
  ].filter(Boolean);
}

// attentionCard shows the most urgent concerns, and the others on request.
export function attentionCard(atFirst) {
  const node = h('section', { class: 'card attention', id: 'attention', 'aria-label': 'Needs attention', hidden: true });
  let all = false;
  const line = (c, i) => h('li', { class: c.tone }, h('span', { class: 'sign', role: 'img', 'aria-label': c.tone === 'bad' ? 'Problem' : 'Warning' }),
    h('div', null, h('p', null, c.text), c.detail && h('p', { class: 'detail', title: c.detail }, c.detail)), c.href && h('a', { href: c.href, 'data-key': `concern ${i}` }, c.label));

  function show(concerns) {
    const sorted = concerns.toSorted((a, b) => (b.tone === 'bad') - (a.tone === 'bad'));
    const folds = sorted.length > atFirst;
    node.hidden = !sorted.length;
    swap(node, h('ul', null, (folds && !all ? sorted.slice(0, atFirst) : sorted).map(line)),
      folds && h('button', { type: 'button', class: 'plain', 'data-key': 'more concerns', 'aria-expanded': String(all), on: { click: () => { all = !all; show(concerns); } } }, all ? 'Show fewer' : `Show ${sorted.length - atFirst} more`));
  }
  return { node, show };
}
