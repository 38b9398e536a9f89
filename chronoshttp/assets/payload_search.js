// What the list of executions says about a search in payloads.

import { at, empty, h } from './dom.js';

export const searchingNote = () => h('p', { class: 'notice', id: 'searching' }, 'Searching the payloads. There is no index, so this can take some seconds.');

export const notSearchedText = 'Some jobs were not searched, because you may not read their payloads.';

// searchedNote says what the result of a search covers.
export const searchedNote = (found, again) => h('div', { class: `notice call${found.payloadsHidden ? ' warn' : ''}`, id: 'searched' },
  h('div', null, found.payloadsHidden && h('p', { class: 'strong' }, notSearchedText),
    h('p', null, 'Searched at ', at(found.at), found.areTooMany ? '. The rows stay up to date, but with so many matches, the numbers do not. ' : '. The matches stay up to date. ',
      h('span', { class: 'wide-only' }, 'An item that has succeeded keeps no payload, so a search does not find it.'))),
  h('button', { type: 'button', class: 'small', 'data-key': 'search again', on: { click: again } }, 'Search again'));

// nothingFound is for an empty list. inAllStages is how many executions its tab “All” counts.
export const nothingFound = (inAllStages) => (inAllStages > 0 ? empty('None', 'Other executions have this text. Choose “All” above to see them.')
  : empty('No payload that was searched has this text', 'That does not tell whether the work was done. A payload may have only an ID, and Chronos drops the payload of an item that has succeeded. '
    + 'Look up the customer in your program, and search for its group or its key.'));
