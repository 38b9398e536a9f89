package main

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
)

// The ID of a crontab line changes when another line gets the same command, or loses it. So an import
// finds the jobs of an earlier one by what they run, and not only by their IDs.

// importedJob is a job that runs a command of a crontab.
type importedJob struct{ id, schedule, payload string }

// commandKey is equal for the jobs that an import with one prefix can make of a command.
type commandKey struct{ idWithoutHash, command, stdin, user string }

func (j importedJob) key() commandKey {
	var c jobfile.Command
	_ = json.Unmarshal([]byte(j.payload), &c) // another payload gives a key that no line has
	return commandKey{j.id[:max(0, strings.LastIndexByte(j.id, '-'))], c.Command, c.Stdin, c.User}
}

func importedJobOf(j chronos.Job) importedJob {
	return importedJob{j.ID, j.Schedule.String(), string(j.Payload)}
}

// earlierImports returns the stored jobs that run the commands of the given ones.
func (a *api) earlierImports(ctx context.Context, jobs []chronos.Job) (map[commandKey][]importedJob, error) {
	stored := map[commandKey][]importedJob{}
	if len(jobs) == 0 {
		return stored, nil
	}
	for _, j := range jobs {
		stored[importedJobOf(j).key()] = nil
	}
	for item, err := range a.list(ctx, "/jobs", url.Values{"handler": {jobs[0].Handler}}, 0, nil) { // imported jobs share one handler
		var listed job
		if err == nil {
			err = json.Unmarshal(item, &listed)
		}
		if err != nil {
			return nil, err
		}
		j := importedJob{listed.ID, listed.Definition.Schedule, valueOf(listed.Definition.Payload)}
		if others, wanted := stored[j.key()]; wanted {
			stored[j.key()] = append(others, j)
		}
	}
	return stored, nil
}

// matchImports returns the ID of the stored job for each line that has one, by the line's own ID. It
// takes those jobs out of stored. The best evidence comes first: a job that is the same as the line, then
// one with its ID, and then one with its schedule and other variables.
func matchImports(jobs []chronos.Job, stored map[commandKey][]importedJob) map[string]string {
	matches := map[string]string{}
	for _, same := range []func(line, job importedJob) bool{
		func(line, job importedJob) bool { return line.schedule == job.schedule && line.payload == job.payload },
		func(line, job importedJob) bool { return line.id == job.id },
		func(line, job importedJob) bool { return line.schedule == job.schedule },
	} {
		for _, j := range jobs {
			if matches[j.ID] != "" {
				continue
			}
			line := importedJobOf(j)
			key := line.key()
			if i := slices.IndexFunc(stored[key], func(job importedJob) bool { return same(line, job) }); i >= 0 {
				matches[j.ID] = stored[key][i].id
				stored[key] = slices.Delete(stored[key], i, i+1)
			}
		}
	}
	return matches
}
