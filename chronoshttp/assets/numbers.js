// What the counts of a kind of work mean: rates, shares, medians.

import { count, failures, now, span } from './dom.js';
import { get } from './api.js';

// counted reports whether the caller gets /kinds and /activity, which have the work of all jobs.
export const counted = (status) => !status.partial;

// ifCounted calls read, which requests /kinds or /activity. It returns null if the counts are not available, as after an upgrade or a restore.
export const ifCounted = async (status, read) => (counted(status) ? read().catch((e) => { if (e.status === 409) return null; throw e; }) : null);

export const readKinds = (status) => ifCounted(status, async () => (await get('/kinds')).items);

// whyNotCounted says why a page has only what the history has kept.
export function whyNotCounted(status) {
  if (status.partial) return 'You may read only some jobs, and a handler may have others.';
  return 'After an upgrade or a restore, Chronos is still sorting the jobs by handler.';
}

// isLarge reports whether a kind has so many jobs that the first page treats them as one, as /jobs:scheduled does.
export const isLarge = (name, kinds) => kinds.some((k) => k.name === name && k.jobs > 50);

const units = { h: 3_600_000, m: 60_000, s: 1000, ms: 1, 'µs': 1e-3, ns: 1e-6 };

// millis reads a duration of the API, such as 1m30s.
export const millis = (text) => [...text.matchAll(/([\d.]+)([^\d.]+)/g)].reduce((total, [, n, unit]) => total + n * units[unit], 0);

export const sum = (all, of) => all.reduce((total, one) => total + of(one), 0);
const endedAs = (activity, statuses) => sum(statuses, (status) => activity.ended[status] || 0);
export const succeeded = (activity) => endedAs(activity, ['succeeded']);
export const failed = (activity) => endedAs(activity, failures);
export const failedAttempts = (activity) => failed(activity) + activity.retried;
export const outcomes = (activity) => succeeded(activity) + failedAttempts(activity);

// attempts also counts those that end in a sleep, a wait, a postponement or a cancellation. A lost attempt has no duration.
export const attempts = (activity) => Math.max(outcomes(activity), activity.run.count - (activity.spared ?? 0) + endedAs(activity, ['lost']));

export const compact = (n) => n.toLocaleString('en', { notation: 'compact', maximumFractionDigits: 1 }).replace('K', 'k');
export const rounded = (n) => (n < 10 ? String(Number(n.toFixed(1))) : count(Math.round(n)));

// share formats a percentage. It shows 0 only for none, and 100 only for all.
export function share(part, whole) {
  const percent = (100 * part) / whole;
  if (part > 0 && percent < 0.1) return '< 0.1 %';
  return `${part < whole && percent > 99 ? 99 : rounded(percent)} %`;
}

// ageOf is how long the oldest of a backlog has waited.
export const ageOf = ({ since }) => (since ? Math.max(0, now() - Date.parse(since)) : 0);

const enough = 5; // attempts that give a rate and a median
const steady = 60; // attempts an hour, from which minutes without any mean that the work has stopped

// recentOf returns the shortest period that says something about a kind, its attempts for each unit, and that unit.
export function recentOf({ last_minutes: minutes, last_hour: hour, last_day: today }) {
  if (attempts(minutes) >= enough || attempts(hour) >= steady) return { period: minutes, rate: (60_000 * attempts(minutes)) / (Date.parse(minutes.to) - Date.parse(minutes.from)), unit: 'min' };
  return attempts(hour) > 0 ? { period: hour, rate: attempts(hour), unit: 'h' } : { period: today, rate: attempts(today), unit: 'day' };
}

// medianOf returns the median running time in the first of some periods that has attempts, as a text.
export function medianOf(...periods) {
  const run = periods.find((p) => p.run.count > 0)?.run;
  return run && span(millis(run.p50));
}

export const takes = (kind) => medianOf(kind.last_minutes, kind.last_hour, kind.last_day);
