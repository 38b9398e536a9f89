// The words for each number that counts failures. Two numbers that count different things never share their words.

import { count, plural } from './dom.js';

// unrepairedText is for the failures of the last 24 hours that nobody has redriven, dismissed or replaced.
export const unrepairedText = (n) => `${plural(n, 'unrepaired failure')} in 24 h`;

// inRowText is for the failures since a job's last success.
export const inRowText = (n) => (n === 1 ? 'no success since it failed' : `${count(n)} failures in a row`);

// failedIn follows the number of all failures in a period such as 1h, including those that were repaired or dismissed.
export const failedIn = (period) => `failed in ${period.replace(/\d+/, '$& ')}`;
