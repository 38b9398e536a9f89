// What is due in the week ahead, hour by hour.

import { at, clock, count, day, empty, failure, h, jobLink, now, plural, section, swap, table } from './dom.js';
import { compute } from './api.js';
import { onResize, wide } from './charts.js';

const most = 20; // rows of a table
const sample = 2000; // of more jobs, the server estimates the week from so many
const dayWidth = 800; // pixels that 24 hours need side by side
const minute = 60_000; const hour = 60 * minute;

export function weekView() {
  const error = h('div'); const map = h('div'); const shifts = h('div'); const cut = h('div'); const busy = h('div'); const jobs = h('div'); const note = h('p', { class: 'faint', role: 'status' });
  const card = h('section', { class: 'card', 'aria-label': 'Heat map', hidden: true }, map);
  const lists = h('div', { class: 'columns wide', hidden: true }, h('section', { class: 'card' }, h('h2', null, 'By job'), jobs), h('section', { class: 'card' }, h('h2', null, 'Busiest minutes'), busy));
  const change = () => read().catch((e) => swap(error, failure(e, change)));
  let turn = 0; let nextRead = 0; let failed; let timer; let drawMap;
  const stopResizing = onResize(map, () => drawMap?.());
  const which = h('select', { id: 'which', on: { change } }, h('option', { value: 'rare' }, 'hide very frequent jobs'), h('option', { value: 'all' }, 'all jobs'));

  // update reads less often than events ask for it, because an answer is costly. After an error, only a person asks again.
  async function update() {
    clearTimeout(timer);
    if (failed) throw failed;
    if (Date.now() >= nextRead) await read(); else if (nextRead < Infinity) timer = setTimeout(change, nextRead - Date.now());
  }

  async function read() {
    const mine = ++turn; const began = Date.now(); const from = Math.floor(now() / hour) * hour;
    const body = { from: new Date(from).toISOString(), to: new Date(from + 168 * hour).toISOString(), bucket: '1h', triggers: true, sample, skip_frequent: which.value === 'rare' };
    clearTimeout(timer);
    failed = undefined; nextRead = Infinity;
    if (card.hidden) swap(note, 'Counting the due times of the week…');
    const sim = await compute('/simulate', body).catch((e) => {
      if (mine === turn) failed = Object.assign(e, { retry: change });
      if (card.hidden) swap(note);
      throw e;
    });
    if (mine !== turn) return; // the filter has changed since
    nextRead = Date.now() + Math.min(5 * minute, 50 * (Date.now() - began));
    draw(sim, from);
  }

  function draw(sim, from) {
    const about = sim.sampled ? 'about ' : '';
    const leftOut = (n, what) => (n ? ` Left out: ${about}${plural(n, what)} that ${n === 1 ? 'is' : 'are'} due more often than once a minute.` : '');
    const left = leftOut(sim.frequent, 'job') + leftOut(sim.frequent_schedules, 'group schedule');
    swap(error);
    swap(note, `${!sim.complete ? 'At least ' : sim.sampled ? 'About ' : ''}${plural(sim.total, 'due time')} in the seven days from ${day(new Date(from))} ${clock(new Date(from), false)} on, if nothing changes.${sim.triggers ? ` Among them: ${about}${plural(sim.triggers, 'waiting trigger')}.` : ''}${left}`);
    const short = sim.jobs.filter((j) => j.counted_to).length;
    swap(cut, sim.sampled && sim.all_jobs > sample && h('p', { class: 'notice', id: 'sampled' }, `This is an estimate from ${count(sim.jobs.length)} of ${plural(sim.all_jobs, 'job')}. `,
      'Handlers with few jobs are counted in full, and the others by a sample. “By job” and “Clock changes” have only those jobs.'),
    !sim.complete && h('p', { class: 'notice warn' }, 'There is too much to count it all. After ', at(sim.counted_to), `, the map and the busiest minutes are without ${plural(short, 'job')}: “By job” shows how far ${short === 1 ? 'it was' : 'each was'} counted.`),
      sim.cut?.filter((text) => !text.startsWith('instants of job') && !text.startsWith('nor are')).map((text) => h('p', { class: 'notice warn' }, `Left out: ${text}`)));
    card.hidden = false; lists.hidden = !sim.total;
    drawMap = sim.total ? () => swap(map, heat(sim, from, wide(map) < dayWidth)) : undefined;
    if (!sim.total) {
      swap(map, empty(left ? 'Nothing else is due in the week ahead' : 'Nothing is due in the week ahead', left.trim() || 'Retries, triggers that a pause holds, and runs after other jobs are not counted.'));
      swap(busy); swap(jobs); swap(shifts);
      return;
    }
    drawMap();
    swap(busy, table('Busiest minutes', ['Minute', { name: 'Due', class: 'right' }], sim.busiest.map((b) => [at(b.at), h('span', { class: 'num' }, count(b.count))]), { class: 'brief' }));
    swap(shifts, sim.clock.length > 0 && section('Clock changes', table('Clock changes', ['Job', 'When', 'Zone', 'Times', 'What happens'], sim.clock.slice(0, most).map((c) => [jobLink(c.job), at(c.at), c.zone,
      c.times === 1 ? c.first : `${c.first} and ${plural(c.times - 1, 'other')}`, c.what])),
    sim.clock.length > most && h('p', { class: 'faint' }, `and at least ${count(sim.clock.length - most)} more.`)));
    const shown = sim.jobs.slice(0, most);
    swap(jobs, table('By job', ['Job', { name: 'Due', class: 'right' }, 'First', 'Notes'], shown.map((j) => [h('div', { class: 'jobcell' }, jobLink(j.id)), h('span', { class: 'num' }, j.count.toLocaleString('en')), at(j.first[0]),
      [j.schedules > 0 && `${plural(j.schedules, 'group schedule')}${j.sampled ? ', estimated from a sample' : ''}`, j.triggers > 0 && plural(j.triggers, 'waiting trigger'), j.triggers !== j.count && j.note, j.overlaps > 0 && `${plural(j.overlaps, 'overlap')} expected if it takes ${j.typical}, as usual${j.lost ? `: ${plural(j.lost, 'due time')} will not run` : ''}`, j.counted_to && ['counted up to ', at(j.counted_to)]].filter(Boolean).map((text) => h('div', null, text))]), { class: 'brief' }),
    sim.jobs.length > most && h('p', { class: 'faint' }, `and ${plural(sim.jobs.length - most, 'job')} that are due as often or less${sim.sampled ? ', in the sample' : ''}.`));
  }

  return {
    error, update, leave: () => { clearTimeout(timer); stopResizing(); turn++; },
    node: h('div', null, error,
      h('form', { class: 'filter', on: { submit: (e) => e.preventDefault() } }, h('label', { for: 'which' }, 'Jobs', which)), note, cut, card, shifts, lists),
  };
}

// heat is a table, so that it can be read as one: a row for each day, a column for
// each hour of the browser's zone. Upright, as on a phone, it has a column for each day.
function heat(sim, from, upright) {
  const until = sim.counted_to ? Date.parse(sim.counted_to) : Infinity;
  const counts = new Map(); const partly = new Set(); const days = [];
  for (let t = from; t < from + 168 * hour; t += hour) {
    const d = day(new Date(t));
    if (!days.includes(d)) days.push(d);
    const key = `${d} ${new Date(t).getHours()}`;
    counts.set(key, 0);
    if (t + hour > until) partly.add(key);
  }
  for (const l of sim.load) {
    const t = new Date(l.at); const key = `${day(t)} ${t.getHours()}`;
    if (counts.has(key)) counts.set(key, counts.get(key) + l.count);
  }
  const top = Math.max(...counts.values());
  const level = (n) => (n === 0 ? 0 : 1 + Math.min(4, Math.floor(Math.sqrt(n / top) * 4.999)));
  const hours = [...Array(24).keys()];
  const short = (n) => (n < 1000 ? String(n) : n < 10_000 ? `${(n / 1000).toFixed(1)}k` : n < 999_500 ? `${Math.round(n / 1000)}k` : `${(n / 1e6).toFixed(1)}M`);
  const weekday = (d) => new Date(`${d}T12:00:00`).toLocaleDateString('en', { weekday: 'short' });
  const dayName = (d) => `${weekday(d)} ${d.slice(upright ? 8 : 5)}`; const hourName = (n) => String(n).padStart(2, '0');
  function cell(d, n) {
    const due = counts.get(`${d} ${n}`);
    if (due === undefined) return h('td', { class: 'none' });
    return h('td', { class: `h${level(due)}`, title: `${d} ${hourName(n)}:00, ${partly.has(`${d} ${n}`) ? 'at least ' : ''}${sim.sampled ? 'about ' : ''}${plural(due, 'due time')}` }, due ? short(due) : h('span', { class: 'hidden' }, '0'));
  }
  const row = (name, cells) => h('tr', null, h('th', { scope: 'row' }, name), cells);
  const columns = upright ? days.map(dayName) : hours.map(hourName);
  const rows = upright ? hours.map((n) => row(hourName(n), days.map((d) => cell(d, n)))) : days.map((d) => row(dayName(d), hours.map((n) => cell(d, n))));
  return h('div', { class: 'table' }, h('table', { class: upright ? 'heat upright' : 'heat' },
    h('caption', { class: 'hidden' }, 'How often something is due, by day and hour'),
    h('thead', null, h('tr', null, h('th', { scope: 'col' }, h('span', { class: 'hidden' }, upright ? 'Hour' : 'Day')), columns.map((name) => h('th', { scope: 'col' }, name)))),
    h('tbody', null, rows)));
}
