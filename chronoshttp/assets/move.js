// Giving a trigger that waits another time.

import { absolute, h, now, path, relative, setText } from './dom.js';
import { getCurrent, may, post } from './api.js';
import { field, fullTime, localText, shortcuts, timeOf, zone } from './fields.js';
import { formDialog } from './form_dialog.js';
import { Objection } from './modal.js';
import { toast } from './toast.js';

const canMove = (x) => x.origin === 'trigger' && !x.final && x.attempt === 0 && Boolean(x.at || x.group);

async function move(x) {
  const old = new Date(x.at || x.due);
  const time = field({ name: 'at', label: `New time, in ${zone()}`, type: 'datetime-local', value: localText(old) });
  const effect = h('p', { class: 'strong', role: 'status' });
  const from = (start, minutes) => () => localText(new Date(start() + minutes * 60_000));
  const later = () => Math.max(now(), Date.parse(time.value) || 0);
  function say() {
    const t = new Date(time.value);
    setText(effect, Number.isNaN(t.getTime()) ? '' : t <= now() ? 'It is due at once.' : `It is due ${relative(t)}.`);
  }
  time.input.addEventListener('input', say);
  say();
  // The field has no seconds, so a time that is left alone is sent as it is stored.
  const wanted = () => (time.value === localText(old) ? x.at || x.due : timeOf(time));
  const act = () => post(`/executions/${path(x.id)}:move`, { at: wanted() });
  async function check() {
    const known = [old.getTime(), Date.parse(wanted())]; // the latter after a lost answer
    const current = await getCurrent(`/executions/${path(x.id)}`); const at = new Date(current.at || current.due);
    if (canMove(current) && !known.includes(at.getTime())) throw new Objection(`Its time was changed to ${absolute(at)} meanwhile.`, 'Change it anyway');
  }
  const done = await formDialog({
    name: 'move', title: `Change the time of this execution of ${x.job}?`, confirm: 'Change time', fields: [time], check, act,
    body: [
      h('p', null, x.group ? ['The trigger for ', h('code', null, x.group)] : x.key ? ['The trigger ', h('code', null, x.key)] : 'It', ' is set for ', fullTime(old.toISOString()), '. It keeps its ID and its payload.'),
      time.node, shortcuts(time, [['Now', from(now, 0)], ['An hour later', from(later, 60)], ['24 hours later', from(later, 1440)]]), effect,
    ],
  }).done;
  if (done) toast(`Moved the trigger to ${absolute(new Date(done.at || done.ready_at || done.due))}`);
  return done;
}

export const moveButton = (x, after) => may('trigger') && canMove(x)
  && h('button', { type: 'button', class: 'small', 'aria-label': `Change time ${x.id}`, 'data-key': `Change time ${x.id}`, on: { click: async () => { if (await move(x)) after(); } } }, 'Change time');
