package chronoshttp

import (
	"net/http"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

var paramFindingsOfJob = param{name: "job", kind: "string", doc: "as if there were no other jobs: it then has its own finding where it shares one with others"}

var findingRoutes = []route{{
	method: "GET", path: base + "/findings", action: ActionRead, name: "listFindings",
	doc:    "List what needs a person, most urgent first: about the nodes, and about the jobs that the caller may read",
	status: http.StatusOK, result: findingsJSON{}, run: listFindings, query: []param{paramFindingsOfJob, paramSync},
}}

// findingsJSON is the verdict of the answering node.
type findingsJSON struct {
	Items []findingJSON `json:"items" doc:"most urgent first; empty if all is well"`
}

// findingJSON is something that needs a person.
type findingJSON struct {
	Code      string               `json:"code" doc:"what it is about, such as hung or failing; codes are stable, and later releases may add some"`
	Severity  string               `json:"severity" doc:"critical or warning"`
	OnList    bool                 `json:"on_list,omitempty" doc:"it is a warning that can wait until somebody looks; these come last"`
	Subject   subjectJSON          `json:"subject" doc:"each field is set if it applies"`
	Since     time.Time            `json:"since" doc:"when it began, or when the answering node first noticed it"`
	Text      string               `json:"text" doc:"what is wrong, in one sentence"`
	Repair    string               `json:"repair" doc:"what to do"`
	Selection *repairSelectionJSON `json:"selection,omitempty" doc:"the executions of the bulk redrive or dismissal in repair, if it has one"`
	Error     string               `json:"error,omitempty" doc:"the beginning of the handler's error"`
}

// subjectJSON is what a finding is about.
type subjectJSON struct {
	Node      string `json:"node,omitempty" doc:"the name of a node"`
	Kind      string `json:"kind,omitempty" doc:"a kind of work, as /kinds names it"`
	Job       string `json:"job,omitempty" doc:"the ID of a job"`
	Group     string `json:"group,omitempty" doc:"a group of that job"`
	Execution string `json:"execution,omitempty" doc:"the ID of an execution; one of them, if several have the trouble"`
}

// repairSelectionJSON selects executions by parameters of /executions and of its bulk calls.
type repairSelectionJSON struct {
	Job        string    `json:"job,omitempty" doc:"the ID of a job"`
	Kind       string    `json:"kind,omitempty" doc:"a kind of work, in place of a job"`
	Stage      string    `json:"stage,omitempty" doc:"only in this stage"`
	NeverRan   bool      `json:"never_ran,omitempty" doc:"only what never ran"`
	Owed       bool      `json:"owed,omitempty" doc:"only what no later run has made up for"`
	Origin     string    `json:"origin,omitempty" doc:"only with this origin"`
	Status     []string  `json:"status,omitempty" doc:"only with one of these statuses"`
	EndedFrom  time.Time `json:"ended_from,omitzero" doc:"only what has ended since then"`
	ErrorGroup string    `json:"error_group,omitempty" doc:"only with an error of this pattern"`
	Expired    *bool     `json:"expired,omitempty" doc:"only what is past the expires of its job, which the repair dismisses; or only the rest, which it redrives"`
	KeptSteps  bool      `json:"kept_steps,omitempty" doc:"only what has failed again with the errors of its failed steps; the repair then names failed_steps"`
}

func listFindings(c *call) error {
	found, err := c.readableFindings()
	if err != nil {
		return err
	}
	out := findingsJSON{Items: make([]findingJSON, len(found))}
	for i, f := range found {
		out.Items[i] = showFinding(f)
	}
	return c.send(out)
}

// readableFindings returns the findings that the caller may see. It asks without a filter if it can, because any
// filter hides the findings about whole kinds. An Authorize that only refuses certain jobs allows AllJobs, too.
func (c *call) readableFindings() ([]bridge.Finding, error) {
	find := bridge.Of(c.sched()).Findings
	if only := c.param(paramFindingsOfJob.name); only != "" { // Authorize has allowed this job
		isOnly := func(job string) (bool, error) { return job == only, nil }
		return find(bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.Jobs = isOnly }))
	}
	if c.canRead(AllJobs) {
		found, err := find(c.ctx)
		isHidden := func(f bridge.Finding) bool { return f.Subject.Job != "" && !c.canRead(f.Subject.Job) }
		if !slices.ContainsFunc(found, isHidden) {
			return found, err
		}
	}
	return find(c.onlyReadable())
}

func showFinding(f bridge.Finding) findingJSON {
	out := findingJSON{
		Code: f.Code, Severity: f.Severity, OnList: f.OnList, Subject: subjectJSON(f.Subject), Since: f.Since,
		Text: f.Text, Repair: f.Repair, Error: f.Error,
	}
	if s := f.Selection; s != nil {
		out.Selection = &repairSelectionJSON{
			Job: s.Job, Kind: s.Kind, NeverRan: s.NeverRan, Owed: s.Owed, Origin: s.Origin, Status: s.Status, EndedFrom: s.EndedFrom, ErrorGroup: s.ErrorGroup,
			Expired: s.Expired, KeptSteps: s.KeptSteps,
		}
		if len(s.Status) == 0 && !s.NeverRan { // as in a redrive; a list would also have the successes
			out.Selection.Stage = string(chronos.StageFailed)
		}
	}
	return out
}
