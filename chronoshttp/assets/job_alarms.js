// Which findings mark a job in a list. One finding may stand for many jobs, but names only one of them. A request for each
// row would cost too much, so the state of a job says whether it is among the others.

import { isAlarmOff } from './alarm_label.js';
import { about, isAlarm } from './findings.js';

// shares reports whether a job has the trouble of an alarm that names another job.
function shares(job, { code, selection }, cluster) {
  const { definition: d, state: st } = job;
  switch (code) {
    case 'failing': return !isAlarmOff(job) && st.failures > 0 && Boolean(selection?.kind) && selection.kind === st.kind && Date.parse(st.unrepaired_at) >= Date.parse(selection.ended_from);
    case 'overdue': return st.overdue;
    case 'paused-by-failure': return st.paused && st.paused_by === 'chronos';
    case 'nobody': return st.unfinished > 0 && cluster.waiting.some((w) => w.nobody && !w.node && w.handler === d.handler && Object.entries(w.labels ?? {}).every(([key, value]) => d.placement?.labels?.[key] === value));
    default: return false;
  }
}

// urgentOfJob returns the alarms and the yellow warnings about a job, most urgent first.
export function urgentOfJob(job, findings, cluster) {
  const own = about(findings, 'job', job.id);
  const isShared = (f) => isAlarm(f) && !own.some(({ code }) => code === f.code) && shares(job, f, cluster);
  return findings.filter((f) => !f.on_list && (own.includes(f) || isShared(f)));
}
