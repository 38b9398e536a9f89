// The middleware of the program around the API: what it needs from the page, and what to say if it answers in the API's place.

let offeredToken;

// noteToken keeps the CSRF token that a middleware has added to an answer.
export function noteToken(answer) {
  offeredToken = answer.headers.get('X-CSRF-Token') || offeredToken;
}

const cookie = (name) => document.cookie.split('; ').find((c) => c.startsWith(`${name}=`))?.slice(name.length + 1);

// forMiddleware returns the headers of a write with the program's CSRF token, if scripts may read one.
// It also copies the conditions, because chi's NoCache removes them.
export function forMiddleware(headers = {}) {
  const added = {
    'X-CSRF-Token': offeredToken || cookie('_csrf'),
    'Chronos-If-Match': headers['If-Match'],
    'Chronos-If-None-Match': headers['If-None-Match'],
  };
  return { ...headers, ...Object.fromEntries(Object.entries(added).filter(([, value]) => value)) };
}

// foreignProblem explains an answer that does not come from Chronos.
export function foreignProblem(answer, writes) {
  if (answer.ok || answer.status === 401) {
    return { title: 'Chronos did not get the request', detail: 'A middleware or proxy has answered, probably because your session has ended. Reload the page, and sign in.' };
  }
  const title = `The server answered ${answer.status}`;
  if (writes && [400, 403].includes(answer.status)) {
    return {
      title,
      detail: 'A middleware or proxy has refused the request, probably for lack of a CSRF token. If reloading does not help, '
        + 'the program must exempt the dashboard’s path from its CSRF middleware. Chronos refuses forged requests by itself.',
    };
  }
  return {
    title,
    detail: 'The answer comes from a router, middleware or proxy in front of Chronos. Check its routes, timeouts and log.',
    uncertain: writes && answer.status >= 500,
  };
}
