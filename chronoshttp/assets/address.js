// The parameters in the address of a page. They let a user send a view to a colleague, and return to it with Back.

import { query } from './api.js';

export const pageParams = () => new URLSearchParams(location.hash.split('?').slice(1).join('?'));

// setPageParams changes some parameters without a step in the history. An empty value removes one.
export function setPageParams(changes) {
  history.replaceState(null, '', `${location.hash.split('?')[0] || '#/'}${query({ ...Object.fromEntries(pageParams()), ...changes })}`);
}

// aliases are addresses that bookmarks may have. Each returns the address of the page with that content.
const aliases = new Map([
  ['week', (params) => `#/timeline${query({ ...params, view: 'week' })}`],
  ['plots', ({ kind, ...params }) => `#/kinds${kind ? `/${encodeURIComponent(kind)}` : ''}${query({ ...params, by: 'job' })}`],
]);

// forward replaces an alias in the address.
export function forward() {
  const target = aliases.get(location.hash.replace(/^#\/?/, '').split(/[/?]/)[0]);
  if (target) history.replaceState(null, '', target(Object.fromEntries(pageParams())));
}
