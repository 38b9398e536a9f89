// The definition of a job as a form: which fields there are, and how their texts become values.

export const ownerLabel = 'chronos.owner';
export const keptSecret = '[secret]';

export const valueAt = (object, path) => path.split('.').reduce((v, key) => v?.[key], object);

// withValue returns a copy of an object with another value at a path. undefined removes it.
export function withValue(object, path, value) {
  const [key, ...rest] = path.split('.');
  return { ...object, [key]: rest.length ? withValue(object?.[key], rest.join('.'), value) : value };
}

// shortDuration writes 2h0m0s as 2h.
export const shortDuration = (text) => text.replace(/([hm])0s$/, '$1').replace(/h0m$/, 'h');

// A kind converts between a value and its text. read also gets the stored value, and throws what is wrong.
const text = { show: (v) => v ?? '', read: (t) => t || undefined };
const word = { ...text, read: (t) => t.trim() || undefined };
const flag = { show: (v) => (v ? 'on' : ''), read: (t) => Boolean(t) || undefined, props: { type: 'checkbox', wide: true } };
const duration = { ...word, show: (v) => shortDuration(v ?? '') };
const number = {
  show: (v) => String(v?.rawJSON ?? v ?? ''),
  read(t) {
    if (!/^\s*(-?\d{1,15})?\s*$/.test(t)) throw new Error('is not a whole number');
    return t.trim() ? Number(t) : undefined;
  },
};
const secret = {
  ...text,
  read(t) {
    if (t !== keptSecret && t.includes(keptSecret.slice(0, -1))) throw new Error(`has a part of ${keptSecret}; replace all of it`);
    return t.trim() || undefined;
  },
  props: { mono: true, on: { focus: (e) => e.target.select() } },
};

// pairs is a map, with one line for each entry. Entries that a line cannot hold are not shown, and stay.
function pairs(mark, example) {
  const fits = ([k, v]) => k !== ownerLabel && !k.includes(mark.trim()) && [k, v].every((t) => t === t.trim() && !t.includes('\n'));
  return {
    show: (map) => Object.entries(map || {}).filter(fits).map(([k, v]) => k + mark + v).join('\n'),
    read(t, stored) {
      const entries = new Map(Object.entries(stored || {}).filter((e) => !fits(e)));
      for (const [i, line] of t.split('\n').entries()) {
        if (!line.trim()) continue;
        const at = line.indexOf(mark.trim()); const key = line.slice(0, at).trim();
        if (at < 0 || !key) throw new Error(`line ${i + 1} is not like ${example}`);
        if (entries.has(key)) throw new Error(`has ${key} twice`);
        entries.set(key, line.slice(at + 1).trim());
      }
      return Object.fromEntries(entries);
    },
    props: { lines: 2, mono: true, wide: true, placeholder: example },
  };
}

const choice = (options) => ({ show: (v) => v ?? options[0][0], read: text.read, props: { options } });
const overlaps = [
  ['skip', 'Skip the new run'], ['buffer_one', 'Let one run wait'], ['buffer_all', 'Let runs wait, up to a limit'], ['queue', 'Let all runs wait'],
  ['allow_all', 'Run side by side'], ['cancel_other', 'Cancel the old run'], ['terminate_other', 'Terminate the old run'],
];
const secretHint = `Never shown again. ${keptSecret} keeps the stored one.`;

// groups lists the fields as path, label, kind and further properties.
export const groups = {
  about: [['description', 'Description', text, { lines: 2, wide: true }]],
  schedule: [['schedule', 'Schedule', word, { mono: true, wide: true, placeholder: 'minute hour day month weekday' }]],
  timing: [
    ['overlap', 'If it is due while it still runs', choice([['', 'Skip it, unless each missed one is to run'], ...overlaps])],
    ['misfire', 'If due times were missed', choice([['latest', 'Run the last one'], ['earliest', 'Run the first one'], ['all', 'Run each of them'], ['skip', 'Run none']])],
  ],
  handler: [['handler', 'Handler', word, { mono: true, wide: true, list: 'handlers', hint: 'The name under which your program has registered the function.' }]],
  webhook: [
    ['webhook.url', 'URL', word, { mono: true, wide: true, placeholder: 'https://' }],
    ['webhook.secret_url', 'Or a secret URL', secret, { wide: true, hint: `If knowing the URL is enough to use it, as with Slack. ${secretHint}` }],
    ['webhook.method', 'Method', word, { placeholder: 'POST' }],
    ['webhook.bearer', 'Bearer token', secret, { hint: secretHint }],
    ['webhook.headers', 'Headers', pairs(': ', 'X-Team: billing'), { hint: 'One on each line. Everybody who may read sees them.' }],
  ],
  payload: [['payload', 'Payload', text, { lines: 3, mono: true, wide: true, hint: 'Everybody who may read sees it.' }]],
  failure: [
    ['retry.max_attempts', 'Attempts', number, { hint: 'Including the first. If empty: 20 with a delay, otherwise 1.' }],
    ['timeout', 'Timeout of an attempt', duration, { hint: 'Such as 90s, 5m or 1h30m.' }],
    ['retry.initial', 'First delay before a retry', duration, { placeholder: '1s' }],
    ['retry.max', 'Longest delay', duration, { placeholder: '1h' }],
    ['pause_after_failures', 'Pause after failures in a row', number, { placeholder: 'never' }],
    ['succeed_within', 'Overdue without a success for', duration, { placeholder: 'never' }],
  ],
  more: [
    ['labels', 'Labels', pairs('=', 'team=billing'), { hint: 'One on each line.' }],
    ['follow.job', 'Also run after this job', word, { mono: true }],
    ['follow.on', 'When that job', choice([['success', 'has succeeded'], ['failure', 'has failed'], ['any', 'has ended in any way']])],
    ['trigger_overlap', 'If it is triggered while it still runs', choice([['', 'Work waits; a run by hand is as when it is due'], ...overlaps])],
    ['parallel', 'Attempts at once on each node', number, { hint: 'With it, triggers without a group run side by side, and none is skipped.' }],
    ['batch.size', 'Items in one call', number, { hint: 'Only for the handler of a BatchQueue. The limits then count calls.' }],
    ['batch.wait', 'A call fills for at most', duration],
    ['delivery', 'If its process dies', choice([['at_least_once', 'Repeat the attempt'], ['at_most_once', 'Do not repeat it']])],
    ['expires', 'Expires after', duration, { placeholder: 'never', hint: 'No attempt starts later than this after its due time, not even a retry.' }],
    ['start_deadline', 'Give up if it cannot start within', duration, { placeholder: 'no limit' }],
    ['catch_up_window', 'Make up missed due times of the last', duration, { placeholder: 'no limit' }],
    ['priority', 'Priority', number, { placeholder: '0', hint: 'From -100 to 100. Higher starts first.' }],
    ['max_runs', 'End the schedule after runs', number, { placeholder: 'never' }],
    ['concurrency.key', 'Concurrency key', word, { mono: true, hint: 'Jobs with the same key share the limits.' }],
    ['concurrency.limit', 'At once with this key', number],
    ['concurrency.rate', 'Starts with this key', number, { placeholder: 'no limit' }],
    ['concurrency.rate_per_group', 'Starts of one group', number, { placeholder: 'no limit' }],
    ['concurrency.per', 'Within', duration, { placeholder: '1m' }],
    ['batch.by_group', 'Give each call the items of one group', flag],
    ['run_at_start', 'Also run whenever a node starts', flag],
    ['pause_on_failure', 'Pause after the first failure', flag],
    ['pause_group_on_failure', 'Pause the group of a trigger that has failed', flag],
  ],
};

// flatten lists the settings of a definition by path, each as JSON. Maps and lists count as one.
function flatten(value, path = '') {
  const nested = value?.constructor === Object && !/(labels|headers)$/.test(path);
  return nested ? Object.entries(value).flatMap(([key, v]) => flatten(v, path ? `${path}.${key}` : key)) : [[path, JSON.stringify(value)]];
}

const labels = new Map(Object.values(groups).flat().map(([path, label]) => [path, label]));

// notInForm names the settings of a definition that have no field. Each job has a multiplier.
export const notInForm = (definition) => flatten(definition).filter(([path, v]) => !labels.has(path) && !(path === 'retry.multiplier' && v === '2')).map(([path]) => path);

// differences names the settings in which two definitions differ.
export function differences(a, b) {
  const [before, after] = [a, b].map((d) => new Map(flatten(d)));
  return [...new Set([...before.keys(), ...after.keys()])].filter((path) => before.get(path) !== after.get(path)).map((path) => labels.get(path) || path);
}
