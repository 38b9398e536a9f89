// The ways to the form of a job, and deleting one.

import { h, path, plural } from './dom.js';
import { getCurrent, may, query, write } from './api.js';
import { backfill, canBackfill } from './backfill.js';
import { ownerLabel } from './definition.js';
import { field, Mistake } from './fields.js';
import { formDialog } from './form_dialog.js';
import { newKey } from './item.js';
import { Objection } from './modal.js';
import { phasesText, readPhases } from './phases.js';
import { schedulesText } from './status.js';
import { toast } from './toast.js';

// declaredNotice warns that a program declares the job. effect is what its next Declare does to a change.
export function declaredNotice(job, effect) {
  const owner = job.definition.labels?.[ownerLabel];
  return owner && !job.state.retiring && h('div', { class: 'notice warn declared' },
    h('p', { class: 'strong' }, `The next start of its program ${effect}`),
    h('p', null, 'The code declares this job (', h('code', null, 'Declare'), ', owner ', h('code', null, owner), '). For a lasting change, change the code. To stop the job until then, pause it.'));
}

const lossesOf = (st) => [st.schedules && `drop ${schedulesText(st)} for good`, st.triggers && `cancel ${plural(st.triggers, 'trigger')} for later`].filter(Boolean).join(', and ');

async function remove(job) {
  const st = job.state;
  const phases = await readPhases({ job: job.id }).catch((problem) => { toast(problem.message, 'failed'); });
  if (!phases) return null;
  const losses = lossesOf(st);
  const drop = field({ name: 'drop_triggers', type: 'checkbox', label: `Also ${losses || 'cancel the triggers that wait, and drop any schedules of groups'}` });
  drop.node.hidden = !losses;
  const headers = { 'If-Match': `"${job.version}"`, 'Chronos-Request-Id': newKey() }; // the ID gives a repeat the first answer
  async function check() {
    if (!drop.value || !losses) return;
    const { state = st } = await getCurrent(`/jobs/${path(job.id)}`).catch((problem) => { if (problem.status !== 404) throw problem; return {}; });
    if (state.triggers > st.triggers || state.schedules > (st.schedules ?? 0)) throw new Objection(`More has come meanwhile. This would ${lossesOf(state)}.`, 'Delete anyway');
  }
  const act = () => write('DELETE', `/jobs/${path(job.id)}${query({ drop_triggers: drop.value && 'true' })}`, undefined, headers).catch((problem) => {
    if (problem.status === 412) throw new Error('Somebody has changed or deleted the job meanwhile. Close this, and look at it again.');
    if (problem.code !== 'conflict' || drop.value) throw problem;
    drop.node.hidden = false; // the count leaves out triggers that are due, or have just come
    throw new Mistake([{ field: drop.name, detail: `${st.schedules ? 'Groups have schedules' : 'Triggers wait'}, so the job can only be deleted together with them.` }]);
  });
  const done = await formDialog({
    name: 'delete', title: `Delete ${job.id}?`, danger: true, confirm: 'Delete job', fields: [drop], check, act,
    body: [
      h('p', null, 'It does not run again. Its history and versions stay until their retention ends.'),
      phases.count > 0 && h('p', { class: 'strong' }, `This cancels ${plural(phases.count, 'unfinished execution')}: ${phasesText(phases)}`),
      declaredNotice(job, st.schedules ? 'brings it back without the schedules' : 'brings it back'), drop.node,
    ],
  }).done;
  if (done) toast(`Deleted ${job.id}`);
  return done;
}

export const newJobLink = () => may('put') && h('a', { class: 'button', href: '#/new-job', id: 'new-job' }, 'New job');

// editButtons are for the job's own page.
export function editButtons(job, after) {
  const name = (verb) => ({ 'aria-label': `${verb} ${job.id}`, 'data-key': `${verb} ${job.id}` });
  const button = (verb, act, props) => h('button', { type: 'button', ...name(verb), ...props, on: { click: async () => { if (await act(job)) after(); } } }, verb);
  return [
    may('backfill') && canBackfill(job) && button('Run for past times', backfill),
    may('put') && !job.state.retiring && h('a', { class: 'button', href: `#/edit/${encodeURIComponent(job.id)}`, ...name('Edit') }, 'Edit'),
    may('delete') && button('Delete', remove, { class: 'risky' }),
  ];
}
