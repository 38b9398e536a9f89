// The page that creates or edits a job. It sends the stored definition with only the fields
// replaced that the user has changed, so it loses nothing that it does not show.

import { h, path, plural, setText, swap, when } from './dom.js';
import { get, getExact, may, write } from './api.js';
import { differences, groups, keptSecret, notInForm, valueAt, withValue } from './definition.js';
import { field, Mistake, showProblem } from './fields.js';
import { newKey } from './item.js';
import { declaredNotice } from './job_actions.js';
import { anywayButton } from './modal.js';
import { checkPayload } from './payload_check.js';
import { schedulePreview } from './schedule_preview.js';
import { reportLate, toast } from './toast.js';

const jobHref = (id) => `#/jobs/${encodeURIComponent(id)}`;
const blank = { version: 0, definition: {} };

// jobFormPage edits the job with an ID, or creates one if there is none.
export function jobFormPage(id) {
  const title = id ? `Edit ${id}` : 'New job';
  const error = h('div'); const body = h('div');
  let form;

  async function update() {
    if (!may('put')) {
      swap(body, h('p', { class: 'notice' }, 'You may not create or edit jobs.'));
      return;
    }
    const job = id ? await getExact(`/jobs/${path(id)}`).catch((e) => { if (form && e.status === 404) return blank; throw e; }) : blank;
    const status = await get('/cluster');
    if (form) {
      form.refresh(job, status);
    } else if (job.state?.retiring) {
      swap(body, h('p', { class: 'notice' }, 'Its program does not declare this job any more, so it is being removed. To keep it, declare it again.'));
    } else {
      form = jobForm(id, job, status);
      swap(body, form.node);
    }
  }

  return {
    title, error, update,
    node: h('div', { class: 'editor' },
      h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumb' }, h('a', { href: '#/jobs' }, 'Jobs'), ' / ', id && [h('a', { href: jobHref(id) }, id), ' / '], h('span', { 'aria-current': 'page' }, id ? 'Edit' : title)),
      h('h1', null, title), error, body),
  };
}

// setting is a field for a value of the definition. stored is the text that it has for the stored job.
function setting([at, label, kind, props]) {
  const f = field({ name: `definition.${at}`, label, ...kind.props, ...props });
  return Object.assign(f, { at, kind, stored: undefined });
}

// load shows a stored value in a field, unless the user has changed it. It reports whether both have.
function load(f, text) {
  const mine = f.value; const changed = f.stored !== undefined && mine !== f.stored; const before = f.stored;
  f.value = text;
  f.stored = f.value; // a control may change a text, for example its line ends
  if (changed) f.value = mine;
  return changed && f.stored !== before && f.stored !== mine;
}

const part = (title, text, ...children) => h('section', { class: 'card part' }, h('div', null, h('h2', null, title), h('p', { class: 'hint' }, text)), h('div', { class: 'fields' }, children));
const nodes = (fields) => fields.map((f) => f.node);
const originOf = (url) => { try { return new URL(url).origin; } catch { return ''; } };

function jobForm(id, first, firstStatus) {
  let base = first; // the version that the changes apply to
  let status = firstStatus;
  let newer = null; // another version that is stored by now
  let saving = false;
  let unanswered = false; // a save may have taken effect

  const by = Object.fromEntries(Object.entries(groups).map(([name, list]) => [name, list.map(setting)]));
  const settings = Object.values(by).flat(); // in the order of the page
  const [[handler], [url], [payload], [schedule]] = [by.handler, by.webhook, by.payload, by.schedule];
  const name = field({ name: 'id', label: 'ID', mono: true, wide: true, hint: 'Letters, digits and . _ - /, such as billing/invoices. It cannot be changed later.' });
  const target = field({ name: 'target', label: 'It calls', wide: true, options: [['handler', 'a function of your program'], ['webhook', 'a URL (webhook)']] });
  const note = field({ name: 'note', label: 'Reason (optional)', wide: true, hint: 'It is kept with the version, next to your name.' });
  const all = [name, target, ...settings, note];
  const jobID = () => id || name.value.trim();
  const preview = schedulePreview(schedule, () => ({ id: jobID(), state: base.state }));
  const targets = { handler: h('div', { class: 'fields wide' }, nodes(by.handler)), webhook: h('div', { class: 'fields wide' }, nodes(by.webhook)) };
  const handlers = h('datalist', { id: 'handlers' });
  const notices = h('div'); const conflict = h('div', { id: 'conflict', role: 'alert' }); const kept = h('p', { class: 'hint wide', id: 'kept' });
  const summary = h('p', { class: 'faint', id: 'changes' }); const wrong = h('p', { class: 'wrong', role: 'alert' });

  const changed = () => settings.filter((f) => f.value !== f.stored && !f.node.closest('[hidden]'));
  const knownHandlers = () => new Set([...status.handlers, ...status.members.filter((m) => !m.removed && !m.expired).flatMap((m) => m.handlers)]);

  // takeOver makes a version the base. What the user has changed stays.
  function takeOver(job) {
    base = job; newer = null;
    const d = job.definition;
    load(target, d.webhook ? 'webhook' : 'handler');
    for (const f of settings) {
      const both = load(f, f.kind.show(valueAt(d, f.at)));
      f.remark(both && `Version ${job.version} has ${f.stored ? `“${f.stored}”` : 'nothing'} here. Saving replaces that.`);
      if (both) f.node.closest('details')?.setAttribute('open', '');
    }
    if (d.payload_base64) payload.input.placeholder = 'Binary data. It stays, unless you type a text.';
    const others = notInForm(d);
    swap(kept, others.length > 0 && ['These settings have no field here, and stay as they are: ', others.flatMap((p, i) => [i > 0 && ', ', h('code', null, p)]), '.']);
    swap(conflict);
    swap(notices, declaredNotice(job, 'undoes this edit'),
      status.trouble?.[id] && !d.schedule && h('p', { class: 'notice warn' }, `If this node cannot read the job’s schedule, the field is empty, and saving removes the schedule. The scheduler reports: ${status.trouble[id]}`));
    swap(handlers, [...knownHandlers()].sort().map((value) => h('option', { value })));
    preview.update();
    redraw();
  }

  function redraw() {
    for (const [kind, node] of Object.entries(targets)) node.hidden = kind !== target.value;
    const hook = base.definition.webhook; const hasSecrets = JSON.stringify(hook || '').includes(keptSecret);
    target.remark(hook && target.value === 'handler' && `Saving removes the webhook${hasSecrets ? ' and its secrets' : ''}.`);
    const names = [...(target.value === target.stored ? [] : [target]), ...changed()].map((f) => f.label);
    setText(summary, !id ? '' : names.length ? `${plural(names.length, 'change')}: ${names.join(', ')}` : 'No changes yet');
  }

  // advise remarks on a field that the user has finished.
  function advise(e) {
    const typed = e.target.value.trim(); const hook = base.definition.webhook;
    if (e.target === handler.input) handler.remark(typed && !status.partial && !knownHandlers().has(typed) && 'No running node has this handler. Runs wait until one has it.');
    if (e.target === url.input) url.remark(typed && hook && originOf(typed) !== originOf(hook.url) && JSON.stringify({ ...hook, secret_url: '' }).includes(keptSecret) && 'The stored secrets will be used for this other server.');
  }

  function definition() {
    let d = base.definition; const errors = [];
    if (!id && !/^[a-z\d][\w./-]*$/i.test(jobID())) errors.push({ field: 'id', detail: jobID() ? 'may have only letters, digits and . _ - /, and begins with a letter or digit' : 'is required' });
    for (const f of changed()) {
      try {
        d = withValue(d, f.at, f.kind.read(f.value, valueAt(base.definition, f.at)));
      } catch (e) {
        errors.push({ field: f.name, detail: e.message });
      }
    }
    if (target.value === 'handler' && !d.handler) errors.push({ field: handler.name, detail: 'is required' });
    if (errors.length) throw new Mistake(errors);
    return {
      ...d, ...(target.value === 'handler' ? { webhook: undefined } : { handler: undefined, webhook: { ...d.webhook, url: d.webhook?.url ?? '' } }),
      payload_base64: d.payload ? undefined : d.payload_base64, follow: d.follow?.job || d.follow?.labels ? d.follow : undefined,
    };
  }

  // noteStored tells the user of a version that somebody else has stored. It changes no field.
  function noteStored(job) {
    if (saving || job.version === (newer || base).version) return;
    newer = job;
    const fields = job.version ? differences(base.definition, job.definition) : [];
    const goOn = () => {
      takeOver(job.version ? job : { ...base, version: 0 });
      (settings.find((f) => f.node.querySelector('.remark').textContent)?.input || save).focus();
    };
    swap(conflict, h('div', { class: 'notice warn' },
      h('p', { class: 'strong' }, job.version ? [`${job.state.actor || 'Somebody'} saved version ${job.version} while you were editing, `, when(job.state.updated_at, false)] : 'This job was deleted while you were editing'),
      h('p', null, fields.length > 0 && `It changes: ${fields.join(', ')}. `, unanswered ? 'This may be your own save, whose answer was lost. Save again to find out.' : 'Your changes are still here, and not saved.'),
      h('button', { type: 'button', on: { click: goOn } }, job.version ? `Continue with version ${job.version} and my changes` : 'Continue, to create it again')));
  }

  // refresh takes what the page has read again. A node that lags may answer with an older version.
  function refresh(job, latestStatus) {
    status = latestStatus;
    if (!job.version || job.version > (newer || base).version) noteStored(job);
  }

  async function put(overruled) {
    const condition = base.version ? { 'If-Match': `"${base.version}"` } : { 'If-None-Match': '*' };
    const d = definition(); const saved = jobID();
    if (!overruled && [target, handler, payload].some((f) => f.value !== f.stored)) await checkPayload(saved, d.payload, { handler: d.handler ?? '', anyway: 'Save anyway' });
    if (!node.isConnected) return; // the user has left before anything was sent
    const job = await write('PUT', `/jobs/${path(saved)}`, { definition: d, note: note.value || undefined }, { ...condition, 'Chronos-Request-Id': newKey() }).catch((problem) => {
      if (!problem.unchanged || !(id || unanswered)) throw problem;
      return null; // as after a lost answer
    });
    toast(!job ? `${saved} is already saved like this` : !base.version ? `Created ${saved}` : job.version === base.version ? 'Nothing has changed' : `Saved version ${job.version} of ${saved}`);
    if (node.isConnected) location.hash = jobHref(saved);
  }

  async function explain(problem) {
    if (problem.status === 412 && id) {
      noteStored(await getExact(`/jobs/${path(id)}?sync=true`).catch((e) => (e.status === 404 ? blank : base)));
      const button = conflict.querySelector('button');
      if (button) { button.focus(); return; }
    }
    showProblem(problem.status === 412 && !id ? new Mistake([{ field: 'id', detail: unanswered ? 'is taken, perhaps by your own request whose answer was lost' : 'is taken by another job' }]) : problem, all, wrong);
    anyway.offer(problem);
    problem.pointAt?.({ payload: payload.input });
  }

  async function submit(overruled) {
    if (saving) return;
    saving = true; // and after a success it stays so: the new version is the user's own
    setText(wrong, '');
    anyway.offer(null);
    for (const f of all) f.complain('');
    try {
      await put(overruled);
    } catch (problem) {
      saving = false;
      unanswered ||= problem.uncertain;
      if (node.isConnected) await explain(problem); else if (!problem.anyway) reportLate(`Saving ${jobID()}`, problem);
    }
  }

  const save = h('button', { type: 'submit', class: 'primary', id: 'save' }, id ? 'Save' : 'Create job');
  const anyway = anywayButton(() => submit(true));
  const on = { submit: (e) => { e.preventDefault(); submit(false); }, input: () => { anyway.offer(null); redraw(); }, change: advise };
  const node = h('form', { novalidate: true, on }, conflict, notices,
    part('Job', 'How people find it.', !id && name.node, nodes(by.about)),
    part('When it runs', 'A cron expression, or @every 90s. Without CRON_TZ= before it, times are UTC.', schedule.node, preview.node, nodes(by.timing)),
    part('What it does', 'Each run calls a function or a URL.', target.node, Object.values(targets), handlers, payload.node),
    part('If it fails', 'By default, it is not tried again.', nodes(by.failure)),
    h('details', { class: 'card' }, h('summary', null, 'More settings', h('span', { class: 'hint' }, 'Labels, other jobs, priority, limits')), h('div', { class: 'part' }, h('div'), h('div', { class: 'fields' }, nodes(by.more)))),
    part('History', 'Each save is a version that you can go back to.', note.node, kept),
    h('div', { class: 'savebar' }, h('div', null, summary, wrong), h('div', { class: 'buttons' }, h('a', { class: 'button', href: id ? jobHref(id) : '#/jobs' }, 'Cancel'), anyway.node, save)));
  for (const f of [name, schedule]) f.input.addEventListener('input', preview.update);
  takeOver(first);
  return { node, refresh };
}
