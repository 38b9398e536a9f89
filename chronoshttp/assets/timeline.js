// What has run, and what is due in the week ahead.

import { h } from './dom.js';
import { pageParams } from './address.js';
import { pastView } from './past.js';
import { weekView } from './week.js';

export function timelinePage() {
  const ahead = pageParams().get('view') === 'week';
  const view = ahead ? weekView() : pastView();
  const link = (href, label, current) => h('a', { href, 'aria-current': current && 'page' }, label);
  return {
    ...view, title: 'Timeline',
    node: h('div', null, h('div', { class: 'head' }, h('h1', null, 'Timeline'),
      h('nav', { class: 'segments', 'aria-label': 'Period' }, link('#/timeline', 'Past', !ahead), link('#/timeline?view=week', 'Week ahead', ahead))), view.node),
  };
}
