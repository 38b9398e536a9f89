// Calls of the API, relative to where the page is.

import { released } from './dom.js';
import { limits, noteAnswer, timed } from './contact.js';
import { keepingLevel } from './level.js';
import { foreignProblem, forMiddleware, noteToken } from './middleware.js';

class Problem extends Error {
  constructor(body, status) {
    super(body.detail || body.title || `the server answered ${status}`);
    this.title = body.title;
    this.detail = body.detail;
    this.code = body.code;
    this.status = status;
    this.uncertain = body.uncertain;
    this.errors = body.errors;
    this.level = body.level;
    this.unchanged = body.unchanged;
    this.timedOut = body.timedOut;
    this.mayPass = !status || status >= 500; // without the user's help
  }
}

// address is that of a part of the API. A page that was opened as
// http://user:password@host/ has the password in its address, and fetch refuses to use
// such an address. The browser sends the password by itself.
export function address(path) {
  const page = new URL(document.baseURI);
  if (!page.pathname.endsWith('/')) page.pathname += '/'; // a router may remove the slash
  const url = new URL(`api/v1${path}`, page);
  url.username = '';
  url.password = '';
  return url.href;
}

// limitOf returns how long a request may take. Some take as long as there are executions to read or to change.
function limitOf(method, path, { changes, isLong }) {
  if (isLong || /[?&]payload=/.test(path)) return limits.none;
  if (!changes) return /^\/(executions[:?]|groups:jobs|search|simulate)|:backfill$/.test(path) ? limits.scan : limits.read;
  const isBulk = method === 'DELETE' || /^\/(executions|groups):|:(backfill|cancel-backfill|cancel-group|end-group)(\?|$)/.test(path);
  return isBulk ? limits.none : limits.write;
}

let clockAhead; // how far the cluster's clock is ahead of this one

// deadline keeps a request that a network or a hung server holds back from taking effect long after the page has given it up.
const deadline = () => clockAhead !== undefined && { 'Chronos-Deadline': String(Date.now() + clockAhead + limits.write) };

// exchange sends a request and reads all of its answer, which may also stop halfway.
async function exchange(method, path, { body, headers, signal, changes }, timeUp) {
  try {
    const answer = await fetch(address(path), {
      method, signal: AbortSignal.any([timeUp, signal].filter(Boolean)), credentials: 'same-origin', cache: 'no-store',
      headers: { ...(body !== undefined && { 'Content-Type': 'application/json' }), ...(changes && deadline()), ...(method === 'GET' ? headers : forMiddleware(headers)) },
      body: body === undefined ? undefined : JSON.stringify(body),
    });
    if (answer.headers.has('Chronos-Time')) clockAhead = Number(answer.headers.get('Chronos-Time')) - Date.now();
    return { answer, text: await answer.text() };
  } catch {
    if (timeUp.aborted) throw new Problem({ title: 'The server does not answer', detail: 'It may hang or be overloaded, or the network may be down.', timedOut: true, uncertain: changes }, 0);
    // A redirect to another site's login looks the same to a script.
    throw new Problem({ title: 'Cannot reach the server', detail: 'The server or the network may be down, or you may have to reload and sign in. This page may show old data.', uncertain: changes }, 0);
  }
}

// call makes a request. changes says that it is no mere question, so that a lost answer leaves its effect open.
async function call(method, path, options) {
  const { changes, revive } = options;
  const { answer, text } = await timed(limitOf(method, path, options), !changes && path.split('?')[0], (timeUp) => exchange(method, path, options, timeUp));
  noteToken(answer);
  let value = null;
  try { value = text ? JSON.parse(text, revive) : null; } catch { /* a proxy's page */ }
  const ledAway = answer.redirected && !new URL(answer.url).pathname.includes('/api/v1/');
  const looksOurs = answer.ok ? !text || value !== null : value?.title;
  if (ledAway || !looksOurs) throw new Problem(foreignProblem(answer, method !== 'GET'), answer.status);
  if (!answer.ok) throw new Problem(value, answer.status);
  noteAnswer();
  return value;
}

// get reads what is shown next. signal may abort it.
export const get = async (path, signal) => {
  const value = await call('GET', path, { signal });
  await released();
  return value;
};

// getCurrent reads what decides about a change. It has all that a colleague has done, also through another node.
export const getCurrent = (path) => call('GET', `${path}?sync=true`, {});

// compute posts a question that changes nothing.
export const compute = (path, body, headers) => call('POST', path, { body, headers });

// getExact reads what is sent back later. A number such as math.MaxInt keeps its digits.
const keepDigits = (_, value, context) => (Number.isInteger(value) && !Number.isSafeInteger(value) && context ? JSON.rawJSON(context.source) : value);
export const getExact = (path) => call('GET', path, { revive: keepDigits });

// write is the way of every change. It asks the user before one that raises the feature level. isLong lifts its time limit.
export const write = (method, path, body, headers, isLong) => keepingLevel((keep) => call(method, path, { body, changes: true, isLong, headers: { ...headers, ...keep, 'Chronos-By-Hand': 'true' } }));
export const post = (path, body, headers, isLong) => write('POST', path, body, headers, isLong);

// sideBySide runs a few copies of a function that makes requests. A browser has six connections, and the events and the
// page need some.
export const sideBySide = (worker) => Promise.all(Array.from({ length: 4 }, worker));

export function query(params) {
  const q = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    for (const v of [value].flat()) if (v !== undefined && v !== null && v !== '') q.append(name, v);
  }
  const text = q.toString();
  return text ? `?${text}` : '';
}

// most reads pages until there are no more, or enough. The first page also says what applies to the whole list.
export async function most(path, params, limit, signal) {
  const items = [];
  let cursor; let first;
  do {
    const page = await get(path + query({ ...params, cursor, limit: Math.min(1000, limit - items.length) }), signal);
    first ??= page;
    items.push(...page.items);
    cursor = page.next_cursor;
  } while (cursor && items.length < limit);
  return { items, more: Boolean(cursor), first };
}

let allowed = new Set(); let actor;
export async function session() {
  const who = await get('/session');
  allowed = new Set(who.actions);
  ({ actor } = who);
  return who;
}
export const may = (action) => allowed.has(action);
export const isColleague = (name) => Boolean(name) && name !== (actor || 'anonymous'); // the pause of a group always has a name
