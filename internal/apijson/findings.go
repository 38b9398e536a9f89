package apijson

import "time"

// Findings is the verdict of the answering node.
type Findings struct {
	Items []Finding `json:"items" doc:"most urgent first; empty if all is well"`
}

// Finding is something that needs a person.
type Finding struct {
	Code      string           `json:"code" doc:"what it is about, such as hung or failing; codes are stable, and later releases may add some"`
	Severity  string           `json:"severity" doc:"critical or warning"`
	OnList    bool             `json:"on_list,omitempty" doc:"it is a warning that can wait until somebody looks; these come last"`
	Subject   Subject          `json:"subject" doc:"each field is set if it applies"`
	Since     time.Time        `json:"since" doc:"when it began, or when the answering node first noticed it"`
	Text      string           `json:"text" doc:"what is wrong, in one sentence"`
	Repair    string           `json:"repair" doc:"what to do"`
	Selection *RepairSelection `json:"selection,omitempty" doc:"the executions of the bulk redrive or dismissal in repair, if it has one"`
	Error     string           `json:"error,omitempty" doc:"the beginning of the handler's error"`
}

// Subject is what a finding is about.
type Subject struct {
	Node      string `json:"node,omitempty" doc:"the name of a node"`
	Kind      string `json:"kind,omitempty" doc:"a kind of work, as /kinds names it"`
	Job       string `json:"job,omitempty" doc:"the ID of a job"`
	Group     string `json:"group,omitempty" doc:"a group of that job"`
	Execution string `json:"execution,omitempty" doc:"the ID of an execution; one of them, if several have the trouble"`
}

// RepairSelection selects executions by parameters of /executions and of its bulk calls.
type RepairSelection struct {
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
