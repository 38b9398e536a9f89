// A dismissal leaves the pause that the failure has caused. The offer to end it stays until the user closes it.

import { groupHref, h, path, plural } from './dom.js';
import { may, most, post, sideBySide } from './api.js';
import { ask } from './dialog.js';
import { stillHeld } from './group_pause.js';
import { showSkipped } from './skipped.js';
import { lastingToast, toast } from './toast.js';

const named = 10;

// read lists the groups that a dismissed failure has paused. job, group, kind and label are as in a selection of executions.
async function read({ job, group, kind, label, labels }) {
  const jobs = job ? [job] : (await most('/jobs', { paused_groups: true, kind, label, labels }, Infinity)).items.map((j) => j.id);
  const found = [];
  for (const id of jobs) {
    const { items } = await most(`/jobs/${path(id)}:paused-groups`, { group, sync: true }, Infinity).catch((e) => { if (e.status === 404) return { items: [] }; throw e; });
    found.push(...items.filter((g) => g.failure?.dismissed).map((g) => ({ job: id, group: g.group, failed: g.failed })));
  }
  return found;
}

const link = ({ job, group }) => [h('a', { href: groupHref(group), class: 'group' }, group), ` of ${job}`];

// resume leaves a group whose pause has got another cause since the offer.
async function resume(selection, offered) {
  const failures = new Set(offered.map((g) => g.failed));
  const held = [];
  let resumed = 0;
  const done = await ask({
    title: `Resume ${plural(offered.length, 'group')} without the failed work?`, confirm: `Resume ${plural(offered.length, 'group')}`, danger: true,
    text: [h('ul', { class: 'per-job' }, offered.slice(0, named).map((g) => h('li', null, g.group, ` of ${g.job}`)), offered.length > named && h('li', null, `and ${offered.length - named} more`)),
      'What has failed stays failed, and later work runs without it.'],
    act: async () => {
      const waiting = (await read(selection)).filter((g) => failures.has(g.failed));
      const worker = async () => {
        for (let g = waiting.pop(); g; g = waiting.pop()) {
          const job = await post(`/jobs/${path(g.job)}:resume-group`, { group: g.group });
          showSkipped([job], g.group);
          resumed++;
          const rest = await stillHeld(job, g.group);
          if (rest) held.push(`${g.group} ${rest}`);
        }
      };
      await sideBySide(worker);
    },
  });
  const others = offered.length - resumed;
  const remark = held.length ? `. ${held[0]}${held.length > 1 ? `; likewise ${held.length - 1} more` : ''}` : '';
  if (done) toast(`Ended the pause of ${plural(resumed, 'group')}${others ? `. For ${others}, somebody had ended or taken over the pause` : ''}${remark}`, others || remark ? 'warn' : 'good');
  return done;
}

// offerToResume is for the selection of a dismissal that has just been done. after shows the page anew.
export async function offerToResume(selection, after) {
  const paused = await read(selection).catch(() => toast('Chronos could not check whether a dismissed failure still pauses its group', 'warn'));
  if (!paused?.length) return;
  const click = async () => { if (await resume(selection, paused)) { node.remove(); after(); } };
  const node = lastingToast([
    h('p', null, paused.length === 1 ? ['The group ', link(paused[0]), ' is still paused, so its later work waits.'] : `${plural(paused.length, 'group')} are still paused, so their later work waits.`),
    may('resume') && [h('button', { type: 'button', class: 'small primary', id: 'resume-dismissed', on: { click } }, paused.length === 1 ? 'Resume group' : 'Resume groups'), ' '],
  ], 'warn');
}
