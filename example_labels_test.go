package chronos_test

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos"
)

// Selectors of Kubernetes pick jobs, and the executions of jobs.
func ExampleParseLabels() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx := context.Background()
	for id, env := range map[string]string{"invoices": "prod", "invoices-test": "test"} {
		job := chronos.Job{ID: id, Handler: "send", Labels: map[string]string{"env": env, "team": "billing"}}
		if _, err := s.Put(ctx, job); err != nil {
			panic(err)
		}
	}

	q, err := chronos.ParseLabels("env!=prod, team in (billing, sales)")
	if err != nil {
		panic(err)
	}
	for job, err := range s.JobsMatching(ctx, q, "") {
		if err != nil {
			panic(err)
		}
		fmt.Println(job.ID)
	}
	for x, err := range s.Executions(ctx, chronos.Query{Labels: q, Status: []chronos.Status{chronos.StatusFailed}}) {
		fmt.Println(x.ID, x.Error, err)
	}
	// Output: invoices-test
}
