// Kinds of work as a table: a handler, or the host of webhooks, is one row, however many jobs it has.

import { clock, count, failures, h, now, plural, relative, span, table } from './dom.js';
import { query } from './api.js';
import { ageOf, endedAs, failed, longWait, paceOf, ran, rounded, share, sum } from './numbers.js';

const specialNames = new Map([['*', 'all other kinds'], ['webhook:', 'webhooks with secret URLs']]);

export const kindName = (name) => specialNames.get(name) ?? name;
export const kindHref = (name) => `#/kinds/${encodeURIComponent(name)}`;
export const kindLink = (name) => h('a', { href: kindHref(name), class: 'id', 'data-key': `kind ${name}` }, kindName(name));
export const jobsHref = (filter) => `#/jobs${query(filter)}`;

export const isBlocked = ({ blocker: x }) => Boolean(x) && (x.stage === 'retrying' || failures.includes(x.status));

// withGroups adds to each kind how much of its backlog is in groups that are blocked, and in those that are paused. The
// first item of a paused group is a part of the backlog, too.
export const withGroups = (kinds, groups) => kinds.map((k) => {
  const own = groups.filter((g) => g.kind === k.name);
  return { ...k, blocked: sum(own.filter(isBlocked), (g) => g.backlog), held: sum(own.filter((g) => g.paused && !isBlocked(g)), (g) => g.backlog + 1) };
});

// trendOf says whether a backlog grows or shrinks. If most of the backlog is stuck, its pace says nothing about its end.
export function trendOf(kind) {
  const { backlog: all, waiting: { paused = 0, instant = 0 } } = kind; const perMinute = kind.growth * 60;
  if (kind.blocked > all / 2) return { sign: '■', text: 'blocked', verb: 'is ', worrying: true };
  if (Math.max(kind.held, paused + instant) > all / 2) return { sign: '‖', text: 'held by a pause', verb: 'is ' };
  if (kind.done_at) return { sign: '↘', text: doneText(new Date(Math.max(Date.parse(kind.done_at), now() + 1000))), verb: 'is ' };
  return { verb: '', worrying: true, ...(perMinute >= 0.5 ? { sign: '↗', text: `grows by ${rounded(perMinute)} a minute` } : { sign: '→', text: 'does not shrink' }) };
}

const doneText = (t) => `done ${relative(t)}${t - now() < 86_400_000 ? `, at ${clock(t, false)}` : ''}`;

const none = () => h('span', { class: 'faint none' }, '–');
const figure = (text, tone) => h('span', { class: `num ${tone || ''}` }, text);

function backlog(kind) {
  if (!kind.backlog) return [none(), none(), none()];
  if (ageOf(kind) < 10_000) return [figure(count(kind.backlog)), figure(`${Math.round(ageOf(kind) / 1000)} s`), none()]; // too young for a trend
  const old = ageOf(kind) >= longWait; const trend = trendOf(kind);
  return [figure(count(kind.backlog), 'strong'), figure(span(ageOf(kind)), old && 'late'),
    h('span', { class: old && trend.worrying ? 'late' : 'faint' }, h('span', { 'aria-hidden': 'true' }, `${trend.sign} `), trend.text)];
}

function rate({ last_hour: hour, last_day: today }) {
  if (ran(hour) > 0) return figure(`${count(ran(hour))}/h`);
  return ran(today) > 0 ? figure(`${count(ran(today))}/day`, 'faint') : none();
}

// failureShare returns the share of failed executions, in the same period as the rate.
function failureShare({ last_hour: hour, last_day: today }) {
  const period = ran(hour) > 0 ? hour : today;
  return failed(period) > 0 ? figure(share(failed(period), ran(period)), 'wrong') : none();
}

function duration(kind) {
  const pace = paceOf(kind);
  if (!pace) return [none(), none()];
  const change = pace.slower ? h('span', { class: 'late' }, `${rounded(pace.factor)}× slower`)
    : pace.faster ? h('span', { class: 'faint' }, `${rounded(1 / pace.factor)}× faster`)
      : h('span', { class: 'faint none' }, pace.took === undefined ? 'nothing to compare' : 'as usual');
  return [figure(span(pace.takes)), change];
}

// byUrgency puts the kinds first that somebody should look at, and then the busy ones.
export function byUrgency(kinds) {
  const rank = (k) => [ageOf(k) >= longWait, endedAs(k.last_hour, [...failures, 'missed', 'dropped']) > 0, paceOf(k)?.slower, ran(k.last_day)].map((v) => Number(v || 0));
  const ranks = new Map(kinds.map((k) => [k, rank(k)]));
  return kinds.toSorted((a, b) => ranks.get(b).map((v, i) => v - ranks.get(a)[i]).find(Boolean) || 0);
}

const right = (name) => ({ name, class: 'right' });

export const kindsTable = (kinds) => table('Kinds of work, those that need attention first',
  ['Kind', right('Backlog'), right('Oldest'), { name: 'Trend', class: 'bare' }, right('Rate'), right('Failed'), right('Takes'), { name: 'Against last week', class: 'bare' }],
  kinds.map((k) => [[kindLink(k.name), ' ', h('span', { class: 'faint note nowrap' }, plural(k.jobs, 'job'))], ...backlog(k), rate(k), failureShare(k), ...duration(k)]), { class: 'kinds' });
