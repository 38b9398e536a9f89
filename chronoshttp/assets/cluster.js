// The nodes, who leads, and what waits.

import { chip, count, empty, facts, h, jobLink, plural, section, setNow, swap, table, when } from './dom.js';
import { get } from './api.js';
import { about, chipOf, findingsOfPage, toneOfCodes } from './findings.js';
import { waitText } from './status.js';
import { holdsIn } from './held.js';
import { statusTiles, toneOfWarning } from './tiles.js';
import { restoreNotice, restoreText } from './restored.js';

export function clusterPage() {
  const error = h('div'); const warnings = h('div'); const tiles = h('div', { class: 'tiles' }); const nodes = h('div', { class: 'nodes' }); const waiting = h('div'); const trouble = h('div'); const store = h('div');

  const withFindings = findingsOfPage();
  const update = () => withFindings(get('/cluster').then(async (st) => [st, await holdsIn(st)]), draw);

  function draw([st, holds], findings) {
    setNow(st.now);
    swap(warnings, (st.warnings || []).map((w) => warning(w, findings)), restoreNotice(st.restored, findings));
    swap(tiles, statusTiles(st, holds, findings));
    swap(nodes, st.clustered ? st.members.map((m) => member(m, st, findings)) : single(st));
    swap(waiting, st.waiting.length ? table('Waiting', ['For', { name: 'Executions', class: 'right' }, 'Since', ''], st.waiting.map((w) => [
      waitText(w),
      h('span', { class: 'num' }, count(w.count)), when(w.since, false), w.nobody ? troubleChip('no node has it', 'nobody', findings) : ''])) : empty('There is no backlog'));
    const bad = Object.entries(st.trouble || {});
    swap(trouble, bad.length > 0 && section('Cannot go on', table('Jobs that cannot be scheduled, or cannot finish', ['Job', 'Reason'], bad.slice(0, 100).map(([id, why]) => [jobLink(id), why])),
      bad.length > 100 && h('p', { class: 'faint' }, `and ${plural(bad.length - 100, 'other job')}.`)));
    swap(store, facts([
      ['Name', st.node], ['Writes', st.ready ? 'accepted' : 'refused'], ['Runs jobs', st.running ? 'yes' : 'no'], st.error && ['Stopped by', h('span', { class: 'wrong' }, st.error)],
      ['Log applied', `${st.applied_index.toLocaleString('en')} of ${st.commit_index.toLocaleString('en')}`], ['Log since the snapshot', bytes(st.log_bytes)], ['Records', st.records.toLocaleString('en')],
      ['Commands waiting', String(st.queue)], st.stuck > 0 && ['Stuck handlers', String(st.stuck)], ['Disk', st.disk_full ? h('span', { class: 'wrong' }, 'full') : st.disk_total ? `${gib(st.disk_free)} of ${gib(st.disk_total)} GiB free` : 'has space'],
      ['Feature level', String(st.level)], st.clustered && ['Last contact with the leader', when(st.last_contact, false)], st.recovered && ['Repaired at start', st.recovered],
      st.restored && ['Last restore', h('span', null, restoreText(st.restored))],
    ]));
  }

  return {
    title: 'Cluster', error, update,
    node: h('div', null, h('h1', null, 'Cluster'), error, warnings, tiles, h('section', { 'aria-label': 'Nodes' }, nodes), trouble,
      h('div', { class: 'columns' }, section('Waiting', waiting), section('This node', store))),
  };
}

const gib = (n) => (n / (1 << 30)).toLocaleString('en', { maximumFractionDigits: 1 });
const bytes = (n) => (n < 1 << 20 ? `${Math.round(n / 1024)} KiB` : `${(n / (1 << 20)).toFixed(1)} MiB`);

const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);

const troubleChip = (text, code, findings) => chip(chipOf(toneOfCodes(findings, code)), text);

const warning = (w, findings) => h('div', { class: `notice ${toneOfWarning(w, findings)}` }, h('p', null, h('strong', null, `${sentence(w.problem)}.`)), h('p', null, sentence(w.advice)));

function member(m, st, findings) {
  const own = about(findings, 'node', m.node);
  const leads = m.node === st.leader && !st.stale;
  const away = m.removed || m.expired || m.held;
  const unknown = m.stale && m.node !== st.node;
  return h('article', { class: `node ${leads ? 'leads' : ''} ${away || unknown ? 'away' : ''}`, 'aria-label': m.node },
    h('div', { class: 'nodehead' }, h('h2', null, m.node), h('span', { class: 'chips' },
      leads && chip('succeeded', 'leader'), m.removed ? chip('canceled', 'removed') : m.expired ? troubleChip('lease expired', 'node-down', own) : m.held ? chip('missed', 'unschedulable') : !leads && role(m, st),
      m.differs && troubleChip('state has diverged', 'node-differs', own), !m.stale && m.clock_skew && chip('missed', `clock off by ${m.clock_skew}`))),
    !m.stale && meter(m),
    facts([
      ['Address', h('code', { class: 'clip' }, m.addr || '–')], ['Log', m.stale ? 'unknown' : m.behind ? [plural(m.behind, 'entry', 'entries'), ' behind', m.delay && `, ${m.delay.replace(/\.\d+/, '')}`] : 'up to date'], ['Last renewal', when(m.last_beat, false)],
      ['Handlers', m.handlers.length ? m.handlers.join(', ') : '–'], m.labels && ['Labels', Object.entries(m.labels).map(([k, v]) => `${k}=${v}`).join(', ')],
    ]));
}

// role returns the state of a node that does not lead. Only a leader hears from all nodes, so without a leader nobody knows who is alive.
function role(m, st) {
  if (!m.stale) return chip('idle', m.voter ? 'voter' : 'worker');
  return chip('missed', m.node !== st.node ? 'state unknown' : st.stale ? 'has no leader' : 'joining');
}

function meter(m) {
  const text = m.capacity ? `${m.attempts} of ${m.capacity.toLocaleString('en')} slots in use` : 'runs no jobs';
  return h('div', { class: 'meter' }, h('span', null, text), m.capacity > 0 && h('meter', { min: 0, max: m.capacity, value: m.attempts, 'aria-label': text }));
}

function single(st) {
  return h('article', { class: 'node leads', 'aria-label': st.node }, h('div', { class: 'nodehead' }, h('h2', null, st.node), chip('idle', 'a single process')),
    facts([['Running', plural(st.attempts, 'attempt')], ['Handlers', st.handlers.length ? st.handlers.join(', ') : '–']]));
}
