package apijson

// Problem is an error as RFC 9457 has it.
type Problem struct {
	Type      string         `json:"type" doc:"a page that explains the code"`
	Title     string         `json:"title" doc:"what the code means, always the same text"`
	Status    int            `json:"status" doc:"the status of the answer"`
	Code      string         `json:"code" doc:"what went wrong, for programs"`
	Detail    string         `json:"detail,omitempty" doc:"what went wrong, for people"`
	Errors    []FieldProblem `json:"errors,omitempty" doc:"the fields that are not valid"`
	Uncertain bool           `json:"uncertain,omitempty" doc:"the call may have taken effect all the same, or may yet"`
	Version   uint64         `json:"version,omitempty" doc:"the version that the job has, when another one was expected"`
	Unchanged bool           `json:"unchanged,omitempty" doc:"with precondition-failed of a put: that version has the definition that was sent, as after a lost answer"`
	Unapplied bool           `json:"unapplied,omitempty" doc:"with precondition-failed: no earlier request with this Chronos-Request-Id has taken effect either; absent: that is unknown"`
	Stored    []string       `json:"stored,omitempty" doc:"of a list of triggers: the IDs of the executions that were stored before the error, in order"`
	Level     *LevelRise     `json:"level,omitempty" doc:"with raises-level: how the call would raise it"`
	Time      int64          `json:"time,omitempty" doc:"with late: the header Chronos-Time, which a proxy may remove"`
}

// FieldProblem names what is wrong with one field.
type FieldProblem struct {
	Field  string `json:"field" doc:"the field of the body, the parameter or the header"`
	Detail string `json:"detail" doc:"what is wrong, and what would be right"`
}

// LevelRise is how a call would raise the feature level.
type LevelRise struct {
	From  int    `json:"from" doc:"the level in use"`
	To    int    `json:"to" doc:"the level that the call needs"`
	Cause string `json:"cause" doc:"the field or call of the library that needs it"`
}
