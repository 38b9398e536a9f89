// A kind counts all executions that wait for the time of a further attempt. The list “Retrying” has only those after a failure.

import { get, query } from './api.js';

const kindsAsked = 8; // each costs a request

// withPostponed moves the executions that their handlers have postponed from retrying to postponed.
export function withPostponed(kinds) {
  const asked = kinds.filter((k) => k.retrying > 0).sort((a, b) => b.retrying - a.retrying).slice(0, kindsAsked);
  return Promise.all(kinds.map(async (k) => {
    if (!asked.includes(k)) return k;
    const { retrying: n } = await get(`/executions:counts${query({ kind: k.name, stage: 'retrying', up_to: Math.min(k.retrying, 10_000) })}`);
    return n.count_is_floor ? k : { ...k, retrying: n.count, postponed: k.retrying - n.count };
  }));
}
