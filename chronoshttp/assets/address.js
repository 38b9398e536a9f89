// The parameters in the address of a page. They let a user send a view to a colleague, and return to it with Back.

import { query } from './api.js';

export const pageParams = () => new URLSearchParams(location.hash.split('?').slice(1).join('?'));

// setPageParams changes some parameters without a step in the history. An empty value removes one.
export function setPageParams(changes) {
  history.replaceState(null, '', `${location.hash.split('?')[0] || '#/'}${query({ ...Object.fromEntries(pageParams()), ...changes })}`);
}
