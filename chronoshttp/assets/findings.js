// What needs attention. The scheduler finds and ranks it; the pages only show it.

import { chip, h, plural, swap } from './dom.js';
import { get, query } from './api.js';
import { repairOf } from './repairs.js';

// readFindings reads all findings, or those of a job as if there were no other jobs.
export const readFindings = async (job) => (await get(`/findings${query({ job })}`)).items;

const slow = 250; // milliseconds from which a read of the findings is a burden on the server
const slowLasts = 25_000; // less than the time after which a page refreshes by itself

// findingsOfPage returns a function by which a page draws what it has read, with the findings. If those fail, it draws the
// page without them, and then throws. It reuses findings that were slow, so that a refresh or a search stays cheap.
export function findingsOfPage() {
  let found; let reuseUntil = 0;
  async function readTimed() {
    const began = Date.now(); const findings = await readFindings();
    if (Date.now() - began > slow) reuseUntil = began + slowLasts;
    return findings;
  }
  return async (read, draw) => {
    if (Date.now() >= reuseUntil) found = readTimed();
    const mine = found;
    const [value, findings] = await Promise.all([read, mine.catch(() => [])]);
    draw(value, findings);
    await mine;
  };
}

// about returns the findings whose subject has a job or a kind, most urgent first.
export const about = (findings, field, name) => findings.filter((f) => f.subject[field] === name);

// findingsOfJob reads the findings about a job. One that names another job may stand for this job, too.
export async function findingsOfJob(id) {
  const all = await readFindings(); const named = about(all, 'job', id);
  return named.length || !all.length ? named : about(await readFindings(id), 'job', id);
}

// isFirstOfItsSort reports whether no earlier finding has the same code and kind. One outage gives many jobs of a kind a finding each.
export const isFirstOfItsSort = (f, findings) => findings.find((other) => other.code === f.code && (!f.subject.kind || other.subject.kind === f.subject.kind)) === f;

const atFirst = 5; // findings in a card

const toneOf = (f) => (f.on_list ? 'listed' : f.severity === 'warning' ? 'warn' : 'bad');

export const isAlarm = (f) => toneOf(f) === 'bad';

// toneOfCodes is the tone of a trouble that a page reads from the status. Only an alarm with one of the codes makes it red.
export const toneOfCodes = (findings, ...codes) => (findings.some((f) => isAlarm(f) && codes.includes(f.code)) ? 'bad' : 'warn');

const urgentOf = (findings) => findings.filter((f) => !f.on_list);
const listOf = (findings) => findings.filter((f) => f.on_list);

// verdictOf returns the tone and the text of the first page's heading. findings and status are missing if they could not be read.
export function verdictOf(findings, status) {
  const urgent = urgentOf(findings ?? []);
  if (urgent.length) return [toneOf(urgent[0]), `${plural(urgent.length, 'thing needs', 'things need')} attention`];
  if (!findings || !status || status.stale) return ['unknown', 'The state is unknown'];
  if (findings.length) return ['listed', `No alarm. ${plural(findings.length, 'entry', 'entries')} on the list.`];
  return ['good', status.partial ? 'None of your jobs needs attention' : 'All is well'];
}

// chipOf returns the kind of chip for a tone.
export const chipOf = (tone) => ({ bad: 'alarm', warn: 'missed', listed: 'listed' })[tone];

// findingMark marks a row with the most urgent of its findings.
export const findingMark = ([f]) => f && h('span', { class: 'finding', title: f.text }, chip(chipOf(toneOf(f)), `${isAlarm(f) ? 'alarm: ' : ''}${f.code.replaceAll('-', ' ')}`));

// findingsCard shows the most urgent findings, and the others on request. The entries of the list come last.
export function findingsCard() {
  const node = h('section', { class: 'card attention', id: 'attention', 'aria-label': 'Needs attention', hidden: true });
  const opened = new Set(); // the keys of the findings whose advice is shown
  let all = false;

  function line(f, kinds) {
    const key = JSON.stringify([f.code, f.subject.node, f.subject.kind, f.subject.job, f.subject.group]);
    const [label, href] = repairOf(f, kinds);
    const toggle = (e) => { if (e.target.open) opened.add(key); else opened.delete(key); };
    return h('li', { class: toneOf(f), 'data-code': f.code }, h('span', { class: 'sign', role: 'img', 'aria-label': f.on_list ? 'on the list' : f.severity }),
      h('div', null, h('p', null, f.text),
        h('details', { open: opened.has(key), on: { toggle } },
          h('summary', { class: f.error && 'mono', 'data-key': `advice ${key}` }, f.error || 'What to do'), h('p', null, f.repair))),
      href !== location.hash.split('?')[0] && h('a', { href, 'data-key': `repair ${key}` }, label));
  }

  function show(findings, kinds = []) {
    const fold = () => { all = !all; show(findings, kinds); };
    const first = findings.length > atFirst ? findings.filter((f) => isFirstOfItsSort(f, findings)).slice(0, atFirst) : findings;
    node.hidden = !findings.length;
    const shown = all ? findings : first;
    const lines = (some) => some.length > 0 && h('ul', null, some.map((f) => line(f, kinds)));
    swap(node, lines(urgentOf(shown)), listOf(shown).length > 0 && h('h2', null, 'On the list'), lines(listOf(shown)),
      findings.length > atFirst && h('button', { type: 'button', class: 'plain', 'data-key': 'more findings', 'aria-expanded': String(all), on: { click: fold } }, all ? 'Show fewer' : `Show ${findings.length - first.length} more`));
  }
  return { node, show };
}
