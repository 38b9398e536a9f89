package executions

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// withFailures runs a test after one item has failed with each error. Their group is acme or globex, in turn.
func withFailures(t *testing.T, texts []string, test func(r *rig.Node)) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("h", func(_ context.Context, x chronos.Execution) error { return errors.New(string(x.Payload)) })
		r.MustPut(chronos.Job{ID: "job", Handler: "h"})
		r.Start()
		for i, text := range texts {
			r.MustTrigger("job", chronos.TriggerRequest{Group: []string{"acme", "globex"}[i%2], Payload: []byte(text)})
		}
		time.Sleep(time.Minute)
		test(r)
	})
}

func each(format string, words ...string) (out []string) {
	for _, word := range words {
		out = append(out, fmt.Sprintf(format, word))
	}
	return out
}

var (
	tenNames  = []string{"acme", "globex", "b2b-shop", "Wayne Enterprises", "Müller & Söhne", "hooli", "initech.example", "umbrella", "stark", "wonka"}
	tenCauses = []string{"stolen", "expired", "declined", "lost", "blocked", "invalid", "limit", "fraud", "unknown", "closed"}
	refusals  = each("dial tcp %s: connect: connection refused", "10.0.0.7:25", "10.0.0.8:25", "10.0.0.9:5432")
)

func TestErrorsAreGroupedByCause(t *testing.T) {
	for name, c := range map[string]struct {
		texts []string
		want  map[string]int // nil: a group for each text
	}{
		"servers": {refusals, map[string]int{"dial tcp *:25: connect: connection refused": 2, "dial tcp *:5432: connect: connection refused": 1}},
		"many names": {
			slices.Concat(each("export for %s: status 503", tenNames...), each("export for %s: status 404", tenNames...), []string{"import for acme: status 503"}),
			map[string]int{"export for @name: status 503": 10, "export for @name: status 404": 10, "import for acme: status 503": 1},
		},
		"two tenants":        {each("Tenant %s is over quota.", "hooli", "Wayne Enterprises"), map[string]int{"Tenant @name is over quota.": 2}},
		"in quotes":          {each("no customer %q", "bob's shop", "the corner café"), map[string]int{`no customer "@name"`: 2}},
		"the group, twice":   {each("%[1]s: open /data/%[1]s/mail", "acme", "globex"), map[string]int{"@name: open /data/@name/mail": 2}},
		"few servers":        {texts: each("%s: connection refused", "mail", "database", "cache")},
		"causes at the end":  {texts: each("charge: %s", tenCauses...)},
		"causes in JSON":     {texts: each(`{"error":%q,"retry":false}`, tenCauses...)},
		"causes alone":       {texts: tenCauses},
		"states of a tenant": {texts: each("tenant %s", "unknown", "suspended")},
	} {
		t.Run(name, func(t *testing.T) {
			withFailures(t, c.texts, func(r *rig.Node) {
				groups, err := r.ErrorGroups(r.Ctx, chronos.Query{})
				r.Must(err)
				got := map[string]int{}
				for _, g := range groups {
					got[g.Pattern] = g.Count
					ids := idsOfQuery(r, chronos.Query{ErrorGroup: g.Pattern})
					if len(ids) != g.Count || g.Jobs["job"] != g.Count || ids[0] != g.Example.ID {
						r.T.Errorf("%+v selects %v", g, ids)
					}
				}
				if c.want == nil && len(got) != len(c.texts) || c.want != nil && !maps.Equal(got, c.want) {
					r.T.Errorf("the groups are %v", got)
				}
			})
		})
	}
}

func TestSelectByError(t *testing.T) {
	texts := slices.Concat(refusals, each("tenant %s: Status 503\nfrom the proxy", tenNames...))
	withFailures(t, texts, func(r *rig.Node) {
		for _, c := range []struct {
			q    chronos.Query
			want int
		}{
			// Patterns that programs have saved.
			{chronos.Query{ErrorGroup: "dial tcp *: connect: connection refused"}, 3},
			{chronos.Query{ErrorGroup: "tenant acme: Status 503"}, 1},
			{chronos.Query{ErrorGroup: "tenant *: Status 503"}, 1},

			{chronos.Query{ErrorGroup: refusals[0]}, 2},
			{chronos.Query{Error: "sTATUS 503"}, 10},
			{chronos.Query{Error: "proxy", Job: "job", Group: "acme"}, 5},
			{chronos.Query{Error: "10.0.0.7", ErrorGroup: refusals[0]}, 1},
			{chronos.Query{Error: "*"}, 0},
		} {
			if n, err := r.CountExecutions(r.Ctx, c.q); n != c.want || len(idsOfQuery(r, c.q)) != n || err != nil {
				r.T.Errorf("%+v selects %d (%v), want %d", c.q, n, err, c.want)
			}
		}
		wantChanged(r, 1)(r.RedriveAll(r.Ctx, chronos.Query{Error: ":5432"}))
		_, err := r.RedriveAll(r.Ctx, chronos.Query{Error: " "})
		rig.WantField(r.T, err, "Query.Error")
	})
}
