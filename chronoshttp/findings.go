package chronoshttp

import (
	"net/http"
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

var paramFindingsOfJob = param{name: "job", kind: "string", doc: "as if there were no other jobs: it then has its own finding where it shares one with others"}

var findingRoutes = []route{{
	method: "GET", path: base + "/findings", action: ActionRead, name: "listFindings",
	doc:    "List what needs a person, most urgent first: about the nodes, and about the jobs that the caller may read",
	status: http.StatusOK, result: apijson.Findings{}, run: listFindings, query: []param{paramFindingsOfJob, paramSync},
}}

func listFindings(c *call) error {
	found, err := c.readableFindings()
	if err != nil {
		return err
	}
	out := apijson.Findings{Items: make([]apijson.Finding, len(found))}
	for i, f := range found {
		out.Items[i] = showFinding(f)
	}
	return c.send(out)
}

// readableFindings returns the findings that the caller may see. It asks without a filter if it can, because any
// filter hides the findings about whole kinds. An Authorize that only refuses certain jobs allows AllJobs, too.
func (c *call) readableFindings() ([]chronos.Finding, error) {
	find := c.sched().Findings
	if only := c.param(paramFindingsOfJob.name); only != "" { // Authorize has allowed this job
		isOnly := func(job string) (bool, error) { return job == only, nil }
		return find(bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.Jobs = isOnly }))
	}
	if c.canRead(AllJobs) {
		found, err := find(c.ctx)
		isHidden := func(f chronos.Finding) bool { return f.Subject.Job != "" && !c.canRead(f.Subject.Job) }
		if !slices.ContainsFunc(found, isHidden) {
			return found, err
		}
	}
	return find(c.onlyReadable())
}

func showFinding(f chronos.Finding) apijson.Finding {
	out := apijson.Finding{
		Code: string(f.Code), Severity: string(f.Severity), OnList: f.OnList, Subject: apijson.Subject(f.Subject), Since: f.Since,
		Text: f.Text, Repair: f.Repair, Error: f.Error,
	}
	if q := f.Selection; q != nil {
		out.Selection = &apijson.RepairSelection{
			Job: q.Job, Kind: q.Kind, Stage: string(q.Stage), NeverRan: q.NeverRan, Owed: q.Owed, Origin: string(q.Origin),
			EndedFrom: q.EndedFrom, ErrorGroup: q.ErrorGroup, Expired: q.Expired, KeptSteps: q.KeptSteps,
		}
		for _, status := range q.Status {
			out.Selection.Status = append(out.Selection.Status, string(status))
		}
	}
	return out
}
