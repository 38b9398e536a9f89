// Kinds of work as a table: a handler, or the host of webhooks, is one row, however many jobs it has.

import { clock, count, failures, h, kindHref, now, plural, relative, span, table } from './dom.js';
import { query } from './api.js';
import { failedIn } from './failure_counts.js';
import { about, findingMark } from './findings.js';
import { heldText } from './held.js';
import { ageOf, attempts, failed, failedAttempts, medianOf, recentOf, rounded, share, sum, takes } from './numbers.js';

const specialNames = new Map([['*', 'all other handlers'], ['webhook:', 'webhooks with secret URLs']]);

export const kindName = (name) => specialNames.get(name) ?? name;
export const kindLink = (name) => h('a', { href: kindHref(name), class: 'id', 'data-key': `kind ${name}` }, kindName(name));
export const jobsHref = (filter) => `#/jobs${query(filter)}`;

const isBlocked = ({ blocker: x, paused }) => Boolean(x) && ((x.stage === 'retrying' && !paused) || failures.includes(x.status));

// withGroups adds to each kind how much of its backlog is in groups that are blocked.
export const withGroups = (kinds, groups) => kinds.map((k) => ({ ...k, blocked: sum(groups.filter((g) => g.kind === k.name && isBlocked(g)), (g) => g.backlog) }));

// isMostlyHeld reports whether the age and the growth of a kind are those of held work.
export const isMostlyHeld = (kind) => kind.held > 0 && kind.held >= kind.backlog;

// trendOf says whether a backlog grows or shrinks. If most of the backlog is stuck, its pace says nothing about its end.
export function trendOf(kind) {
  const perMinute = kind.growth * 60;
  if (kind.blocked > kind.backlog / 2) return { sign: '■', text: 'blocked' };
  if (kind.done_at && kind.blocked > 0) return { sign: '↘', text: `shrinks; ${count(kind.blocked)} blocked` };
  if (kind.done_at) return { sign: '↘', text: doneText(new Date(Math.max(Date.parse(kind.done_at), now() + 1000))) };
  return perMinute >= 0.5 ? { sign: '↗', text: `grows by ${rounded(perMinute)} a minute` } : { sign: '→', text: 'does not shrink' };
}

const doneText = (t) => `done ${relative(t)}${t - now() < 86_400_000 ? `, at ${clock(t, false)}` : ''}`;

const none = () => h('span', { class: 'faint none' }, '–');
const figure = (text, tone) => h('span', { class: `num ${tone || ''}` }, text);

// hasTrend reports whether a backlog is old enough to have one.
export const hasTrend = (kind) => ageOf(kind) >= 10_000 && !isMostlyHeld(kind);

const signed = (sign, text) => h('span', { class: 'faint' }, h('span', { 'aria-hidden': 'true' }, `${sign} `), text);

function backlog(kind) {
  const held = kind.held > 0 && h('div', null, signed('‖', heldText(kind.held)));
  if (!kind.backlog || isMostlyHeld(kind)) return [kind.backlog ? figure(count(kind.backlog)) : none(), none(), held || none()];
  if (!hasTrend(kind)) return [figure(count(kind.backlog)), figure(`${Math.round(ageOf(kind) / 1000)} s`), held || none()];
  const trend = trendOf(kind);
  return [figure(count(kind.backlog), 'strong'), figure(span(ageOf(kind))), [signed(trend.sign, trend.text), held]];
}

// rates returns how many attempts end, and how many of them fail, whether or not a retry follows.
function rates(kind) {
  const { period, rate, unit } = recentOf(kind);
  const failing = failedAttempts(period) > 0 && figure(share(failedAttempts(period), attempts(period)), 'wrong');
  const earlier = !failing && failed(kind.last_hour) > 0 && `${count(failed(kind.last_hour))} ${failedIn('1h')}`;
  const note = kind.retrying > 0 ? `${count(kind.retrying)} to retry` : earlier;
  return [attempts(kind.last_day) > 0 ? figure(`${rounded(rate)}/${unit}`) : none(), failing || note ? [failing, note && h('span', { class: 'faint note' }, ` ${note}`)] : none()];
}

function durations(kind, findings) {
  const [recent, earlier] = [takes(kind), medianOf(kind.last_week)];
  return [recent ? figure(recent, findings.some((f) => f.code === 'slower' && !f.on_list) && 'late') : none(), earlier ? figure(earlier, 'faint') : none()];
}

// byUrgency sorts kinds as their findings are sorted. The others follow: those with failed attempts, those with a backlog, and then the busy ones.
export function byUrgency(kinds, findings = []) {
  const named = findings.map((f) => f.subject.kind);
  const place = (k) => (named.includes(k.name) ? named.indexOf(k.name) : named.length);
  return kinds.toSorted((a, b) => place(a) - place(b) || failedAttempts(b.last_hour) - failedAttempts(a.last_hour) || hasTrend(b) - hasTrend(a) || Boolean(b.held) - Boolean(a.held) || attempts(b.last_day) - attempts(a.last_day));
}

const right = (name) => ({ name, class: 'right' });

const row = (k, findings) => [[kindLink(k.name), ' ', h('span', { class: 'faint note nowrap' }, plural(k.jobs, 'job')), ' ', findingMark(findings)], ...backlog(k), ...rates(k), ...durations(k, findings)];

export const kindsTable = (kinds, findings) => table('Handlers, those that need attention first',
  ['Handler', right('Backlog'), right('Oldest'), { name: 'Trend', class: 'bare' }, right('Attempts'), right('Failed attempts'), right('Takes'), right('Last week')],
  kinds.map((k) => row(k, about(findings, 'kind', k.name))), { class: 'kinds brief' });
