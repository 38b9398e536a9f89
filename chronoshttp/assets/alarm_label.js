// The label by which the owner of a job says that it does not page: chronos.AlarmLabel.

import { h } from './dom.js';
import { shortDuration } from './definition.js';

const key = 'chronos.alarm';

export const isAlarmOff = (job) => job.definition.labels?.[key] === 'off';

// alarmNotice says what the label does. It is nothing if the job lacks the label.
export function alarmNotice(job) {
  const { labels, succeed_within: within } = job.definition;
  if (labels?.[key] === undefined) return null;
  const label = h('code', null, `${key}=${labels[key]}`);
  if (!isAlarmOff(job)) return h('p', { class: 'notice warn', id: 'alarm-label' }, 'The label ', label, ' has no effect. Only the value ', h('code', null, 'off'), ' keeps a job from paging.');
  return h('p', { class: 'notice', id: 'alarm-label' }, h('strong', null, 'This job does not page'), ', because it has the label ', label, '. Its findings stay on the list. ',
    within ? `It still pages after ${shortDuration(within)} without a success (SucceedWithin), and for` : 'To learn of an outage, set SucceedWithin, which still pages. So do',
    ' the troubles that are always an alarm, such as a handler that no node has.');
}
