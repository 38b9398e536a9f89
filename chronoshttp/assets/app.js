// The frame: which page is shown, how it is kept up to date, the theme.

import { failure, h, now, setNow, setText, swap } from './dom.js';
import { forward } from './address.js';
import { get, session } from './api.js';
import { isolated } from './bidi.js';
import { longestWait, watchContact } from './contact.js';
import { connect } from './live.js';
import { noteStale, noteUnanswered } from './stale.js';
import { overviewPage } from './overview.js';
import { kindPage } from './kind.js';
import { allKindsPage } from './all_kinds.js';
import { groupsPage } from './group_list.js';
import { groupPage } from './group_page.js';
import { jobsPage } from './jobs.js';
import { jobPage } from './job.js';
import { jobFormPage } from './job_form.js';
import { executionPage } from './execution.js';
import { executionsPage } from './executions.js';
import { timelinePage } from './timeline.js';
import { clusterPage } from './cluster.js';
import { changesPage } from './changes.js';
import { toast } from './toast.js';

const main = document.getElementById('main');
const pages = { jobs: jobsPage, executions: executionsPage, timeline: timelinePage, changes: changesPage, cluster: clusterPage };

let current = { update: async () => {} };
let turn = 0;
let readAt = null; // when the current page has last read all that it shows

// decoded takes a part of an address as it is, if a person has typed a bare percent sign.
function decoded(part) {
  try { return decodeURIComponent(part); } catch { return part; }
}

function route() {
  const [name, ...parts] = location.hash.replace(/^#\/?/, '').split('?')[0].split('/');
  const id = decoded(parts.join('/')); // a person types its slashes as they are
  if (name === 'new-job') return ['jobs', jobFormPage];
  if (name === 'edit' && id) return ['jobs', jobFormPage, id];
  if (name === 'jobs' && id) return ['jobs', jobPage, id];
  if (name === 'executions' && id) return ['executions', executionPage, id];
  if (name === 'kinds' && id) return ['overview', kindPage, id];
  if (name === 'kinds') return ['overview', allKindsPage];
  if (name === 'groups' && id) return ['overview', groupPage, id];
  if (name === 'groups') return ['overview', groupsPage];
  if (Object.hasOwn(pages, name)) return [name, pages[name]];
  return ['overview', overviewPage];
}

async function show(focus) {
  forward();
  const [tab, page, id] = route();
  const mine = ++turn;
  current.leave?.();
  for (const a of document.querySelectorAll('#nav a')) {
    if (a.getAttribute('href') === `#/${tab}`) a.setAttribute('aria-current', 'page'); else a.removeAttribute('aria-current');
  }
  const next = page(id);
  current = next;
  readAt = null;
  document.title = isolated(`${next.title} · Chronos`);
  main.replaceChildren(next.node);
  if (focus) { main.focus({ preventScroll: true }); scrollTo(0, 0); }
  main.setAttribute('aria-busy', 'true');
  await refresh();
  if (mine === turn) main.removeAttribute('aria-busy');
}

// refresh reads again what the page shows. Events come in bursts: there is at most one
// read at a time, and one a second. If a read takes long, because there are many jobs, the
// next one waits ten times as long, so that an open page takes little of the server.
let reading = null; let began = 0; let again = false; let next = 0;
const retryAfter = 2000;
async function refresh() {
  if (reading === current) { again = true; return; }
  const page = current; let mayPass = false;
  reading = page; // a new page does not wait for the read of the one before
  began = Date.now();
  try {
    await page.update();
    if (page === current) {
      page.error?.replaceChildren();
      readAt = new Date(now()).toISOString();
    }
  } catch (error) {
    ({ mayPass } = error);
    if (page === current) {
      if (page.error) swap(page.error, failure(error, refresh));
      else toast(error.message, 'failed');
    }
  }
  if (page !== current) return;
  const took = Date.now() - began;
  next = Date.now() + Math.min(10_000, mayPass ? Math.max(retryAfter, took) : Math.max(1000, 10 * took));
  reading = null;
  markContact();
  if (again || mayPass) { again = false; soon(); }
}

const overdueAfter = 6000; // of a refresh
let lostBecause = null; let streamState = 'connecting'; let marked = '';

// markContact says whether the page is current. A page with a verdict has the function doubt, which takes that back.
function markContact() {
  const isOverdue = readAt && reading === current && Date.now() - began > overdueAfter && longestWait() > 1000; // and not held up by a pressed button
  const why = lostBecause || (isOverdue ? 'The server is slow to answer' : '');
  const mark = why && `${why} ${readAt}`;
  if (mark !== marked) {
    marked = mark;
    noteUnanswered(why, readAt);
  }
  if (why) current.doubt?.();
  const live = document.getElementById('live'); const state = lostBecause ? 'reconnecting' : streamState;
  if (live.dataset.state === state) return;
  live.dataset.state = state;
  live.title = state === 'polling' ? whyPolling : '';
  setText(document.getElementById('live-text'), state);
}

let planned;
function soon() {
  if (planned) return;
  planned = setTimeout(() => { planned = undefined; refresh(); }, Math.max(0, next - Date.now()));
}

function theme() {
  const select = document.getElementById('theme');
  select.value = document.documentElement.dataset.theme;
  select.addEventListener('change', () => {
    document.documentElement.dataset.theme = select.value;
    try { localStorage.setItem('chronos-theme', select.value); } catch { /* it lasts for this visit */ }
  });
}

const digestOf = (st) => JSON.stringify([st.records, st.attempts, st.overdue, st.ready, st.running, st.disk_full, st.warnings, st.trouble]);

// probe asks an idle server for its status. If that has changed without an event, the stream may hang.
async function probe() {
  const before = digest;
  noted(await get('/cluster'));
  if (digest !== before) soon();
}

let leader; let digest;
function noted(status) {
  digest = digestOf(status);
  setNow(status.now);
  noteStale(status);
  if (status.clustered && leader !== undefined && leader !== status.leader) {
    toast(status.leader ? `${status.leader} is the leader now` : 'The cluster has no leader', status.leader ? 'good' : 'failed');
  }
  if (status.clustered) leader = status.leader || '';
}

const whyPolling = 'No events arrive, so the page asks every five seconds. For live updates, exempt api/v1/events from each middleware or proxy that buffers responses, such as a timeout.';

// introduce reads who asks, and reports whether it could. It waits for a server that is away.
async function introduce() {
  for (;;) {
    try {
      const who = await session();
      setNow(who.now);
      setText(document.getElementById('who'), who.actor ? `${who.actor} on ${who.node}` : who.node);
      noted(await get('/cluster'));
      return true;
    } catch (error) {
      main.replaceChildren(h('h1', null, 'Chronos'), failure(error, () => location.reload()));
      if (!error.mayPass) return false;
      await new Promise((go) => { setTimeout(go, retryAfter); });
    }
  }
}

async function start() {
  document.getElementById('unstarted').remove();
  theme();
  document.getElementById('skip').addEventListener('click', (e) => { e.preventDefault(); main.focus(); });
  if (!await introduce()) return;
  addEventListener('hashchange', () => show(true));
  const reconnect = connect({
    onEvent: soon,
    onReset: () => { toast('Some events were missed. The page reads everything again.'); soon(); },
    onStatus: (status) => { noted(status); soon(); },
    onState: (state) => { streamState = state; markContact(); },
  });
  watchContact(probe, (why) => {
    lostBecause = why;
    markContact();
    if (why) return;
    reconnect();
    refresh();
  });
  setInterval(markContact, 1000);
  setInterval(() => { if (!document.hidden) soon(); }, 30_000); // the next due times move on without events
  await show(false);
}

start();
