// Whether the server still answers, and how long a request may wait for it. A server that hangs closes no connection,
// so only a clock can tell.

const askAfter = 3000; // without an answer, the page asks whether the server is there
const doubtAfter = 5000; // without an answer to that, it says that it is not current
const silentProbes = 6; // in a row, and without an event, end even the requests that have no limit
const connections = 5; // that a browser has for one server, besides that of the events

export const limits = { read: 10_000, scan: 30_000, write: 20_000, none: Infinity };

const waiting = new Set(); // the requests on their way
const longer = new Map(); // the limits of reads that a live server could not answer in time
let answeredAt = Date.now(); let heardAt = answeredAt;

export function noteEvent() { heardAt = Date.now(); }
export function noteAnswer() { noteEvent(); answeredAt = heardAt; }

// longestWait is for how long the oldest request has been on its way.
export const longestWait = () => Math.max(0, ...[...waiting].map(({ began }) => Date.now() - began));

// timed calls send with a signal that aborts it after a limit. A read has a name, by which it gets twice the time
// after each failure, so that a slow one succeeds in the end.
export async function timed(limit, name, send) {
  const request = { began: Date.now(), limit: Math.max(limit, longer.get(name) ?? 0), control: new AbortController() };
  const timer = limit < Infinity && setTimeout(() => {
    if (name && heardAt > request.began) longer.set(name, 2 * request.limit);
    request.control.abort();
  }, request.limit);
  waiting.add(request);
  try {
    const result = await send(request.control.signal);
    if (Date.now() - request.began < limit / 2) longer.delete(name);
    return result;
  } finally {
    clearTimeout(timer);
    waiting.delete(request);
  }
}

// watchContact calls probe while no other answers arrive. It calls onChange with the reason when the contact is lost,
// and with null when it is back.
export function watchContact(probe, onChange) {
  let isLost = false; let silent = 0;

  async function check() {
    const began = Date.now();
    const lose = (why) => { if (isLost || answeredAt <= began) { isLost = true; onChange(why); } };
    const timer = setTimeout(lose, doubtAfter, 'The server does not answer');
    const problem = await probe().then(() => null, (error) => error);
    clearTimeout(timer);
    silent = problem?.timedOut && heardAt <= began ? silent + 1 : 0;
    if (silent >= silentProbes) for (const request of waiting) request.control.abort();
    if (problem) {
      lose(problem.title);
    } else if (isLost) {
      isLost = false;
      onChange(null);
    }
    return problem;
  }

  async function tick() {
    const isCrowded = [...waiting].filter(({ limit }) => limit === Infinity).length >= connections; // a probe could not leave
    const isDue = !document.hidden && !isCrowded && (isLost || Date.now() - answeredAt >= askAfter);
    const problem = isDue && await check();
    setTimeout(tick, !problem ? 500 : problem.mayPass ? 2000 : 30_000);
  }
  tick();
}
