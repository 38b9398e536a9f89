// The schedules that the groups of a job have of their own.

import { executionHref, groupHref, h, path, swap, table, when } from './dom.js';
import { get, query } from './api.js';
import { pager } from './pager.js';
import { schedulesText, statusChip } from './status.js';

// scheduleOf reads the schedule of a group, or null. With sync, it has what a colleague has done through another node.
export const scheduleOf = (job, group, sync) => get(`/jobs/${path(job)}:schedule${query({ group, sync })}`).catch((e) => { if (e.status === 404) return null; throw e; });

const nextDue = (g) => (g.paused ? 'paused' : when(g.next_due, false));
const lastResult = ({ last }) => (last ? [h('a', { href: executionHref(last.id), 'data-key': `last ${last.id}` }, statusChip(last)), ' ', when(last.ended_at, false)] : h('span', { class: 'faint' }, '–'));

export const scheduleLine = (g) => h('p', { class: 'group-schedule' }, `Its schedule: ${g.schedule_in_words}`, g.next_due && [' · next due ', nextDue(g)], g.last && [' · last ', lastResult(g)]);

// schedulesCard lists the schedules of a job's groups, one page at a time, or finds that of one group.
export function schedulesCard(id, after) {
  const title = h('h2'); const list = h('div'); let wanted = '';
  const input = h('input', { type: 'search', id: 'scheduled-group', autocomplete: 'off', on: { change: () => { wanted = input.value; after(); } } });
  const node = h('section', { class: 'card', id: 'schedules', hidden: true }, title, h('div', { class: 'filter' }, h('label', { for: input.id }, 'Group', input)), list);
  const pages = pager('schedules', after);

  async function update(job) {
    const total = job?.state.schedules;
    const page = await pages.read(async (params) => {
      if (!total) return { items: [] };
      return wanted ? { items: [await scheduleOf(id, wanted)].filter(Boolean) } : get(`/jobs/${path(id)}:schedules${query(params)}`);
    });
    if (!page) return;
    node.hidden = !total;
    swap(title, total && schedulesText(job.state));
    swap(list, total && (page.items.length ? table('Schedules, by group', ['Group', 'Schedule', 'Next due', 'Last result'], page.items.map((g) => [
      h('div', { class: 'item' }, h('a', { href: groupHref(g.group), class: 'group', 'data-key': `scheduled ${g.group}` }, g.group)),
      h('div', { class: 'words' }, g.schedule_in_words, h('div', { class: 'faint mono' }, g.schedule)), nextDue(g), lastResult(g)]))
      : h('p', { class: 'faint' }, 'This group has no schedule. The name must match exactly.')), !wanted && pages.buttons(page));
  }
  return { node, update };
}
