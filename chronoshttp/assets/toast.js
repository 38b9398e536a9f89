// Short messages about what has happened.

import { h } from './dom.js';

export function toast(text, kind = 'good') {
  const el = h('div', { class: `toast ${kind}` }, text);
  document.getElementById('toasts').append(el);
  setTimeout(() => el.remove(), kind === 'good' ? 5000 : 10_000);
  return el;
}

// lastingToast stays until the user closes it.
export function lastingToast(parts, kind) {
  const el = h('div', { class: `toast lasting ${kind}` }, parts, h('button', { type: 'button', class: 'small', on: { click: () => el.remove() } }, 'Close'));
  document.getElementById('toasts').append(el);
  return el;
}

export const problemText = (problem) => [problem.title, problem.detail || problem.message].filter(Boolean).join(': ')
  + (problem.uncertain ? ' It may have taken effect anyway.' : '') + (problem.advice ? ` ${problem.advice}` : '');

// reportLate tells of an action that has failed after the user has left its form, and may be looking elsewhere.
export const reportLate = (title, problem) => lastingToast([h('p', { class: 'strong' }, title), h('p', null, problemText(problem))], 'failed');
