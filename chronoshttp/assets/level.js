// The question before a change that ends the time for going back to the previous release.

import { h } from './dom.js';
import { formDialog } from './form_dialog.js';

let question = null; // requests that run side by side share one

function mayRaise({ from, to, cause }) {
  question ||= formDialog({
    name: 'level', above: true, title: 'Give up the way back to the previous release?', danger: true, confirm: 'Give up the way back', dismiss: 'Keep the way back', act: () => true,
    body: [
      h('p', null, 'For seven days after an upgrade, the previous release can still open the data. This change ends that now, for all nodes.'),
      h('p', { class: 'notice warn' }, h('code', null, cause), ` raises the feature level from ${from} to ${to}. That cannot be undone: a release that does not know level ${to} then needs a backup from before.`),
    ],
  }).done.finally(() => { question = null; });
  return question;
}

// keepingLevel makes a request that the server refuses if it would raise the feature level. It then
// asks the user, and repeats the request without that condition. send takes further headers.
export async function keepingLevel(send) {
  try {
    return await send({ 'Chronos-Keep-Level': 'true' });
  } catch (problem) {
    if (problem.code !== 'raises-level') throw problem;
    if (await mayRaise(problem.level)) return send({});
    throw Object.assign(problem, { title: '', detail: 'Nothing was changed, so you can still go back to the previous release.' });
  }
}
