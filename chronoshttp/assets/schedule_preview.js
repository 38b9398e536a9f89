// What the text in a field for a schedule means, while it is typed.

import { fromNow, h, swap } from './dom.js';
import { compute, query } from './api.js';
import { fullTime, latest, shortcuts, zone } from './fields.js';

// schedulePreview returns the element, and a function that brings it up to date. job returns the ID,
// from which H gets its values, and the state, if the job exists. For an edit of a group's schedule, it also returns the group,
// and the options to drop.
export function schedulePreview(f, job) {
  const words = h('div', { role: 'status' }); const more = h('div');
  const node = h('div', { class: 'preview wide', id: 'schedule-preview' }, words, more);
  const local = (text) => (zone() === 'UTC' ? text : `CRON_TZ=${zone()} ${text}`);
  const say = (headline, ...rest) => swap(words, h('p', { class: 'strong' }, headline), rest);
  const caution = (text) => text && h('p', { class: 'remark' }, text);

  function show(p) {
    if (!p && job().group) {
      say('Type a schedule');
      swap(more);
      return;
    }
    if (!p) {
      say('No schedule', h('p', { class: 'faint' }, 'It runs when it is triggered, by the schedules of its groups, or after a job that it follows. To add one, type it or start with:'));
      swap(more, shortcuts(f, [['Every 5 minutes', () => '@every 5m'], ['Hourly', () => '0 * * * *'], ['Daily at 03:00', () => local('0 3 * * *')], ['Weekdays at 09:00', () => local('0 9 * * MON-FRI')]]));
      return;
    }
    const { id, state, group } = job();
    say(p.in_words, [p.refused, p.kept && `This keeps ${p.kept.join('; ')}.`, p.dropped && `This drops ${p.dropped.join('; ')}, which the present schedule has.`, ...(p.warnings || []), !p.next.length && 'No due time is left.', state?.paused && 'The job is paused, and stays so when you save.'].map(caution));
    const inUTC = !group && zone() !== 'UTC' && !/^@|TZ=|\|/.test(p.schedule);
    swap(more, p.next.length > 0 && [
      h('ol', { 'aria-label': 'Next due times' }, p.next.map((t) => h('li', null, fullTime(t), h('span', { class: 'faint' }, fromNow(t))))),
      h('p', { class: 'hint' }, `Shown in your time zone, ${zone()}.`, p.estimated && ' Each run moves the later ones by its duration.', !id && /\bH\b/.test(p.schedule) && ' The ID decides what H means.'),
    ], inUTC && shortcuts(f, [[`Use ${zone()} instead of UTC`, () => local(p.schedule)]]));
  }

  // A text is wrong most of the time while it is typed, so only saving marks the field.
  function fail(problem) {
    say(problem.errors ? 'Not a schedule yet' : 'No preview', h('p', { class: 'faint reason' }, problem.errors?.[0].detail || problem.message));
    swap(more);
  }

  const read = async () => f.value.trim() && compute(`/schedules:preview${query({ job: job().id, group: job().group, drop: job().drop })}`, { schedule: f.value.trim() });
  return { node, update: latest(read, show, fail) };
}
