package apijson

import "time"

// Version is one definition that a job had.
type Version struct {
	Number       uint64     `json:"number" doc:"of the version"`
	At           time.Time  `json:"at" doc:"when it was made"`
	Actor        string     `json:"actor,omitempty" doc:"by whom"`
	Note         string     `json:"note,omitempty" doc:"and why"`
	Deleted      bool       `json:"deleted,omitempty" doc:"this version is the job's deletion"`
	RolledBackTo uint64     `json:"rolled_back_to,omitempty" doc:"the version whose definition was taken up"`
	Definition   Definition `json:"definition" doc:"what the job was"`
}

// Versions is a page of versions.
type Versions struct {
	Items      []Version `json:"items" doc:"newest first"`
	NextCursor string    `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}

// Diff is what changed from one version to another.
type Diff struct {
	From    uint64   `json:"from" doc:"the version before"`
	To      uint64   `json:"to" doc:"the version after"`
	Changes []Change `json:"changes" doc:"by field; secrets are not compared, because they are never read"`
}

// Change is one field that differs between two versions.
type Change struct {
	Field  string `json:"field" doc:"of the definition, such as retry.max_attempts; a key of a map is in brackets"`
	Before any    `json:"before,omitempty" doc:"absent: it was not set"`
	After  any    `json:"after,omitempty" doc:"absent: it is not set"`
}

// Rollback is the body of a rollback.
type Rollback struct {
	Version uint64 `json:"version" doc:"the version whose definition is to be taken up, its secrets included"`
}
