// The graphs of all kinds of work together.

import { complainIn, h, swap } from './dom.js';
import { get } from './api.js';
import { activityCard } from './activity.js';
import { byJobCard } from './by_job.js';
import { readHolds, withHolds } from './held.js';
import { kindLink } from './kinds.js';
import { readKinds, whyNotCounted } from './numbers.js';
import { periodPlots } from './period_plots.js';

export function allKindsPage() {
  let turn = 0;
  const error = h('div'); const links = h('p', { class: 'links' });
  const again = () => update().catch(complainIn(error));
  const activity = activityCard(undefined, again); const times = periodPlots(); const byJob = byJobCard(undefined, again);
  const graphs = h('div', { hidden: true }, activity.node, times.node);

  async function update() {
    const mine = ++turn;
    const st = await get('/cluster');
    const kinds = await readKinds(st); const [graph, holds] = kinds ? await Promise.all([activity.read(), readHolds()]) : [];
    if (mine !== turn) return; // the period has changed since
    swap(error);
    swap(links, kinds ? kinds.map((k) => kindLink(k.name)) : whyNotCounted(st));
    graphs.hidden = !graph;
    if (graph) {
      activity.show(graph, withHolds(kinds, holds));
      times.show(graph.items);
    }
    await byJob.update();
  }

  return {
    title: 'All handlers', error, update, leave: () => { activity.stop(); times.stop(); byJob.stop(); },
    node: h('div', null, h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumb' }, h('a', { href: '#/' }, 'Overview'), ' / ', h('span', { 'aria-current': 'page' }, 'All handlers')),
      h('div', { class: 'head' }, h('h1', null, 'All handlers'), links), error, graphs, byJob.node),
  };
}
