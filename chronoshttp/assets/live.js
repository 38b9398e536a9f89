// The stream of events. It connects again by itself. While no events arrive, because the server
// cannot stream or a proxy holds them back, the page asks every few seconds instead.

import { address, get, query } from './api.js';
import { noteEvent } from './contact.js';

const silence = 45_000; // three beats of the default
const firstEvent = 5000; // a stream sends the status within a second
const pollEvery = 5000;
const kinds = ['job.put', 'job.deleted', 'job.paused', 'job.resumed', 'job.overdue', 'execution.created', 'execution.assigned',
  'execution.retrying', 'execution.ended', 'execution.withdrawn'];

// connect returns a function that replaces the stream, for when it may hang.
export function connect({ onEvent, onStatus, onReset, onState }) {
  let source = null; let last = ''; let wait = 1000;
  let timer; // gives up a silent stream, or opens the next
  let polling = null; // the timer of the next poll, while the stream does not work

  const after = (ms, then) => { clearTimeout(timer); timer = setTimeout(then, ms); };
  const stopPolling = () => { clearTimeout(polling); polling = null; };

  function close() {
    clearTimeout(timer);
    source?.close();
    source = null;
  }

  // open does not count an open connection as working: a proxy may pass the headers, and nothing else.
  function open() {
    close();
    source = new EventSource(address('/events') + query({ after: last }));
    source.onerror = () => lost(pollEvery / 2); // after a restart, the stream is back before that
    after(firstEvent, () => lost(0));
    const listen = (kind, then) => source.addEventListener(kind, (e) => {
      last = e.lastEventId || last;
      wait = 1000;
      noteEvent();
      after(silence, () => lost(0));
      stopPolling();
      onState('live');
      then(JSON.parse(e.data));
    });
    listen('reset', onReset);
    listen('status', onStatus);
    listen('beat', () => {});
    for (const kind of kinds) listen(kind, onEvent);
  }

  function lost(pollIn) {
    close();
    after(wait, open);
    wait = Math.min(wait * 2, 30_000);
    if (polling !== null) return;
    onState('reconnecting');
    polling = setTimeout(poll, pollIn);
  }

  async function poll() {
    const mine = polling;
    const status = await get('/cluster').catch(() => null);
    if (polling !== mine) return; // the stream is back, or nobody looks
    polling = setTimeout(poll, pollEvery);
    onState(status ? 'polling' : 'reconnecting');
    if (!status) return;
    last = ''; // the page reads everything now, so it needs no missed events
    onStatus(status);
  }

  // A browser opens few connections to one server. A page that nobody sees gives
  // its one back.
  let leaving;
  const leave = () => { clearTimeout(leaving); stopPolling(); close(); };
  const back = () => { clearTimeout(leaving); if (!source) open(); };
  addEventListener('pagehide', leave);
  addEventListener('pageshow', (e) => { if (e.persisted) back(); });
  document.addEventListener('visibilitychange', () => {
    clearTimeout(leaving);
    if (document.hidden) leaving = setTimeout(leave, 10_000); else back();
  });
  addEventListener('online', open);
  open();
  return open;
}
