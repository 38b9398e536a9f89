// Package jobfile reads and writes jobs as JSON, imports crontabs, and reconciles a scheduler's
// jobs with a file.
//
//	jobs, err := jobfile.Parse(file)
//	plan, err := jobfile.Reconcile(ctx, s, "jobs.json", jobs, jobfile.ReconcileOptions{})
//	fmt.Println(plan) // + nightly ... 1 to add, 0 to change, 0 to remove, 12 unchanged
//
// # The file
//
// A file is one object with a list of jobs. The fields are those of [chronos.Job], in lower
// case with underscores. A field that is left out has its default. Durations are texts ("5m",
// "1h30m"). Schedules are in their [text form]:
//
//	{
//	  "jobs": [
//	    {
//	      "id": "nightly",
//	      "schedule": "CRON_TZ=Europe/Berlin 30 2 * * *",
//	      "handler": "report",
//	      "payload_json": {"format": "pdf"},
//	      "retry": {"max_attempts": 3, "initial": "1m"}
//	    },
//	    {
//	      "id": "ping",
//	      "schedule": "@every 5m",
//	      "webhook": {"url": "https://example.com/ping", "bearer": {"env": "PING_TOKEN"}}
//	    }
//	  ]
//	}
//
// A payload is a text (payload), any JSON (payload_json, which the handler gets without white
// space), or bytes (payload_base64).
//
// The job of a [chronos.BatchQueue] has "batch": {"size": 100, "wait": "1s", "by_group": true}, and needs "parallel". One
// of the three fields is enough; an empty "batch" is none.
//
// A value may have any form with one meaning, as templates and other programs write it: 16.0 or "16"
// for a count, "true" or yes for a boolean, and 4711 for a text. A field that is null or empty has its
// default. An empty schedule or secret is refused, because a variable may be unset: write null, or leave
// it out. payload_json stays as it is written, so null there is the payload null, unless the job has another.
//
// A field that is unknown or occurs twice is an error, because a misspelled policy would
// otherwise have no effect. The error has the line and, if possible, the name that was meant.
// All problems of a file are in one [Error].
//
// Files may be UTF-8, or UTF-16 with a byte-order mark, and may have any line ends. They
// may have up to 64 MiB, nested up to 100 levels deep. Reading takes at most 1 GB of memory. That is
// enough for 600,000 jobs with an ID, a schedule and a handler; a file that needs more is refused.
//
// The module github.com/chronos-go/chronos/jobfile/yaml reads YAML.
//
// # Secrets
//
// A file never contains secrets. It says where they are: {"env": NAME} or {"file": PATH};
// {"keep": true} keeps the stored one. A secret that is written in the file is refused. Errors
// never show secrets, and [Write] never writes them.
//
// # Reconcile
//
// [Reconcile] takes jobs and their owner: the name of the file or the program. It sets the
// label [OwnerLabel] on each job, so that the next call knows which jobs it may remove. If a
// job with the same ID belongs to another owner, the result is a [ConflictError];
// ReconcileOptions.Adopt can take the job over.
//
// Give each file its own owner, and do not change it: under another name, the existing jobs
// belong to somebody else. Reconcile only adds, changes and removes jobs. It does not change
// whether a job is paused, nor its history.
//
// With DryRun, Reconcile only makes the [Plan]. It still checks everything as Put would,
// including secrets. A file without jobs may be a file that is missing, so it removes nothing
// unless AllowEmpty is set. MaxRemove limits how many jobs are removed at once.
//
// A job that removes itself after its last run (remove_after) may stay in the file. The plan
// then shows it as [Over], and it does not run again. If you change its schedule or max_runs,
// it is added again. If max_runs ended it, only its history tells Reconcile that it has run. Take
// such a job out of the file before its history expires (Retention), or it runs again.
//
// Two processes may reconcile at the same time, for example when they start together. Each job
// is put or deleted only if it is still as the plan found it. With the same file, both succeed.
// With different files, during a deployment, the later one wins, or both report a conflict for
// some jobs. Then reconcile again with the newer file.
//
// # Crontabs
//
// [ParseCrontab] converts the lines of a crontab to jobs. Use it once, to move to Chronos, or
// at every start together with Reconcile, if the crontab stays the source. Its comment
// describes what happens to each part.
//
// [text form]: https://github.com/chronos-go/chronos/blob/main/docs/schedules.md
package jobfile
