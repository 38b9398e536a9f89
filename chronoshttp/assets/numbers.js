// What the counts of a kind of work mean: rates, shares, trends.

import { count, failures, now } from './dom.js';
import { get } from './api.js';

const countedFrom = 6; // the feature level

// counted reports whether the caller gets /kinds and /activity, which have the work of all jobs.
export const counted = (status) => !status.partial && status.level >= countedFrom;

// ifCounted calls read, which requests /kinds or /activity. It returns null if the counts are not available, as during an upgrade.
export const ifCounted = async (status, read) => (counted(status) ? read().catch((e) => { if (e.status === 409) return null; throw e; }) : null);

export const readKinds = (status) => ifCounted(status, async () => (await get('/kinds')).items);

// whyNotCounted says why a page has only what the history has kept.
export function whyNotCounted(status) {
  if (status.partial) return 'You may read only some jobs, and a kind of work may have others.';
  if (status.level >= countedFrom) return 'After the upgrade, Chronos is still sorting the jobs into kinds of work.';
  return `Kinds of work are counted from feature level ${countedFrom} on, and the cluster uses ${status.level}.`;
}

const units = { h: 3_600_000, m: 60_000, s: 1000, ms: 1, 'µs': 1e-3, ns: 1e-6 };

// millis reads a duration of the API, such as 1m30s.
export const millis = (text) => [...text.matchAll(/([\d.]+)([^\d.]+)/g)].reduce((total, [, n, unit]) => total + n * units[unit], 0);

export const sum = (all, of) => all.reduce((total, one) => total + of(one), 0);
export const endedAs = (activity, statuses) => sum(statuses, (status) => activity.ended[status] || 0);
export const succeeded = (activity) => endedAs(activity, ['succeeded']);
export const failed = (activity) => endedAs(activity, failures);
export const ran = (activity) => succeeded(activity) + failed(activity);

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

// longWait is the age from which a backlog needs attention, as for the alert ChronosQueueOld.
export const longWait = 5 * 60_000;

const enough = 5; // attempts whose median says something
const noticeable = 100; // milliseconds

// paceOf compares the median running time of a kind with that of the week before. A kind that has hardly run in the
// last hour is judged by its last day. It is null if nothing has run.
export function paceOf({ last_hour: hour, last_day: today, last_week: week }) {
  const { run } = hour.run.count >= enough || hour.run.count === today.run.count ? hour : today;
  if (!run.count) return null;
  const takes = millis(run.p50);
  if (run.count < enough || week.run.count < enough) return { takes };
  const took = millis(week.run.p50); const factor = Math.max(takes, 1) / Math.max(took, 1);
  const differs = Math.abs(takes - took) >= noticeable;
  return { takes, took, factor, slower: differs && factor >= 2, faster: differs && factor <= 0.5 };
}
