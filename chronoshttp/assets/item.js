// What tells the items of a job apart in a list: the key that the program has chosen, and the beginning of the payload.

import { h, plural } from './dom.js';
import { may } from './api.js';

const ofDashboard = 'chronos.dashboard:'; const temporary = 'chronos.temp:';

// newKey makes up a key, so that a repeated request has one effect.
export const newKey = () => ofDashboard + (crypto.randomUUID?.() || `${Date.now()}-${Math.random()}`);

// ownKey returns the key of an execution, unless Chronos has made it up.
export const ownKey = ({ key = '' }) => (key.startsWith(ofDashboard) || key.startsWith(temporary) ? '' : key);

// withPayloads lets the parameters of a list ask for the beginnings of payloads.
export const withPayloads = (params) => ({ ...params, payloads: may('payload') || undefined });

export function preview({ payload_preview: p }) {
  if (!p) return null;
  if (!p.text) return h('div', { class: 'faint note' }, `binary, ${plural(p.bytes, 'byte')}`);
  const text = p.cut ? `${p.text}…` : p.text;
  return h('div', { class: 'mono payload', title: text }, text);
}
