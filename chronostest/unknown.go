package chronostest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/base/editdistance"
)

// maxSuggestions is how many job IDs a message names.
const maxSuggestions = 10

// fatalJob ends the test because of an error of a call that names a job. If there is no
// such job, it says which there are.
func (k *Kit) fatalJob(what, job string, err error) {
	k.tb.Helper()
	if errors.Is(err, chronos.ErrNotFound) {
		k.tb.Fatalf("chronostest: %s %q: %v; %s", what, job, err, k.suggestJobs(job))
	}
	k.tb.Fatalf("chronostest: %s %q: %v", what, job, err)
}

// mustHaveExisted ends the test if no job ever had this ID. Otherwise a mistyped ID would look like
// a job that has not run.
func (k *Kit) mustHaveExisted(job string) {
	k.tb.Helper()
	for _, err := range k.Scheduler().Versions(context.Background(), job) {
		if err != nil {
			k.fatalJob("reading job", job, err)
		}
		return // one version is enough
	}
}

// suggestJobs returns a hint for a mistyped job ID: the IDs that exist, most similar first.
func (k *Kit) suggestJobs(id string) string {
	k.tb.Helper()
	type candidate struct {
		id       string
		distance int
	}
	var all []candidate
	for _, j := range k.Jobs() {
		all = append(all, candidate{j.ID, editdistance.Between(strings.ToLower(id), strings.ToLower(j.ID))})
	}
	if len(all) == 0 {
		return "there are no jobs: Options.Define and Options.Declare have made none"
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return a.distance - b.distance }) // Jobs come by ID
	var names []string
	for _, c := range all[:min(len(all), maxSuggestions)] {
		names = append(names, fmt.Sprintf("%q", c.id))
	}
	text := "there are " + strings.Join(names, ", ")
	if len(all) == 1 {
		text = "there is only " + names[0]
	}
	if more := len(all) - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more, less like it (Kit.Jobs has all)", more)
	}
	return text
}
