// One execution, with its attempts.

import { at, executionHref, facts, h, jobLink, path, plural, section, span, statusChip, swap, table, when } from './dom.js';
import { get } from './api.js';
import { executionButtons } from './actions.js';
import { lasted, lateness } from './charts.js';

export function executionPage(id) {
  const error = h('div'); const head = h('div', { class: 'head' }, h('h1', null, 'Execution')); const about = h('div'); const attempts = h('div'); const output = h('div');
  const again = () => update().catch((e) => swap(error, h('p', { class: 'notice bad', role: 'alert' }, e.detail || e.message)));

  async function update() {
    const x = await get(`/executions/${path(id)}`);
    swap(error);
    body.hidden = false;
    swap(head, h('div', null, h('h1', null, 'Execution'), statusChip(x)), executionButtons(x, again));
    const late = lateness(x); const took = x.final ? lasted(x) : null;
    swap(about, facts([
      ['Job', jobLink(x.job)], ['ID', h('code', { class: 'clip' }, x.id)], ['Due', when(x.due)], ['Origin', x.origin],
      x.count > 1 && ['Covers', [`${x.count_is_floor ? 'at least ' : ''}${plural(x.count, 'due time')} up to `, at(x.range_to)]],
      ['Node', x.node || (x.target ? `for ${x.target}` : '–')], late !== null && ['Late', span(Math.max(0, late))], took !== null && ['Duration', span(took)],
      !x.final && x.ready_at && ['Can start', when(x.ready_at)], ['Ended', when(x.ended_at)], ['Definition', `version ${x.version}, generation ${x.generation}`],
      x.progress && ['Progress', [`${x.progress.done.toLocaleString('en')}${x.progress.total ? ` of ${x.progress.total.toLocaleString('en')}` : ''}, `, at(x.progress.at)]],
      x.has_checkpoint && ['Checkpoint', 'The next attempt continues from it'],
      x.actor && ['Requested by', x.actor], x.note && ['Note', x.note], x.key && ['Idempotency key', h('code', null, x.key)], x.fencing_token > 0 && ['Fencing token', String(x.fencing_token)],
    ]));
    follows.hidden = !x.parents;
    if (x.parents) await showParents(x);
    swap(attempts, x.attempts.length ? [table('Attempts', ['Attempt', 'Node', 'Started', 'Duration', 'Result'], x.attempts.map((a) => [
      String(a.number), a.node, at(a.started), a.started && a.ended ? span(Date.parse(a.ended) - Date.parse(a.started)) : '–',
      h('div', null, statusChip(a.ended ? a : { ...a, status: 'running', reason: '' }), a.http_status > 0 && ` HTTP ${a.http_status}`, a.stuck && ' stuck', a.error && h('div', { class: 'wrong' }, a.error), a.stack && h('pre', null, a.stack), a.log && h('pre', { 'aria-label': `Log of attempt ${a.number}` }, a.log)),
    ])), x.elided > 0 && h('p', { class: 'faint' }, `${plural(x.elided, 'attempt')} after the first one are not kept.`)] : h('p', { class: 'faint' }, 'It never started.'));
    swap(output, x.output !== undefined ? h('pre', null, x.output) : x.output_base64 ? h('pre', null, x.output_base64) : h('p', { class: 'faint' }, 'No output.'), x.output_truncated && h('p', { class: 'faint' }, 'The output was longer; the rest was not kept.'));
  }

  async function showParents(x) {
    const list = await get(`/executions/${path(id)}:parents?limit=50`);
    swap(parents, list.items.length > 0 && table('Executions that it follows', ['Job', 'Ended', 'Result'], list.items.map((p) => [
      h('a', { href: executionHref(p.id) }, p.job), at(p.ended_at), h('div', null, statusChip(p), p.error && h('div', { class: 'wrong' }, p.error)),
    ])), x.parents > list.items.length && h('p', { class: 'faint' }, `${plural(x.parents, 'execution')} in all.`));
  }

  const parents = h('div'); const follows = section('Follows', parents);
  const body = h('div', { hidden: true }, section('Details', about), follows, section('Attempts', attempts), section('Output', output));
  return {
    title: 'Execution', error, update,
    node: h('div', null, h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumb' }, h('a', { href: '#/timeline' }, 'Timeline'), ' / ', h('span', { 'aria-current': 'page' }, id)), error, head,
      body),
  };
}
