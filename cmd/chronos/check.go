package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
	"github.com/chronos-go/chronos/jobfile/yaml"
)

// mistake is one thing that is wrong with a file, as --json writes it.
type mistake struct {
	File   string `json:"file"`
	Line   int    `json:"line,omitempty"`
	Column int    `json:"column,omitempty"`
	Path   string `json:"path,omitempty"`
	Job    string `json:"job,omitempty"`
	Reason string `json:"reason"`
}

// String formats the mistake as a compiler would, beginning with file:line:column.
func (m mistake) String() string {
	text := m.File
	if m.Line > 0 {
		text += fmt.Sprintf(":%d", m.Line)
		if m.Column > 0 {
			text += fmt.Sprintf(":%d", m.Column)
		}
	}
	text += ":"
	if m.Path != "" {
		text += " " + m.Path
	}
	if m.Job != "" {
		text += fmt.Sprintf(" (job %q)", m.Job)
	}
	return text + " " + m.Reason
}

// checkCommand checks job files and crontabs, without a scheduler.
func (c *command) checkCommand() *cobra.Command {
	var secrets, system bool
	cmd := &cobra.Command{
		Use: "check FILE...", Short: "Check job files and crontabs",
		Long: `Check job files, in YAML or JSON, and crontabs. It needs no scheduler.

The checks are those of Declare for new jobs. Each mistake has its file, line
and column. With mistakes, the exit code is 3.
Notes say what is valid, but left out or probably meant otherwise.`,
		Example: `  chronos check jobs.yaml
  chronos check /etc/cron.d/backup --system
  chronos check jobs.yaml --secrets   # where the program runs`,
		Args: needsSome("a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.checkFiles(cmd.Context(), args, secrets, system)
		},
	}
	cmd.Flags().BoolVar(&secrets, "secrets", false, "also check that the secrets are there, in the environment and in files")
	cmd.Flags().BoolVar(&system, "system", false, "crontabs have a user in each line, as in /etc/crontab")
	return cmd
}

func andNotes(n int) string {
	if n == 0 {
		return ""
	}
	return ", " + plural(n, "note")
}

// checkFiles prints a summary and the notes for each valid file, and then the mistakes of the others.
// With --json, it prints one object instead. Any mistake makes it return a badResult.
func (c *command) checkFiles(ctx context.Context, names []string, checkSecrets, systemCrontab bool) error {
	mistakes := []mistake{}
	allNotes := []mistake{}
	for _, name := range names {
		jobs, notes, err := c.checkFile(ctx, name, checkSecrets, systemCrontab)
		allNotes = append(allNotes, notes...)
		var invalid *jobfile.Error
		switch {
		case errors.As(err, &invalid):
			for _, p := range invalid.Problems {
				mistakes = append(mistakes, mistake{name, p.Line, p.Column, p.Path, p.Job, p.Reason})
			}
		case err != nil:
			return err
		case !c.json:
			if err := c.say("%s: %s, no mistakes%s", name, plural(len(jobs), "job"), andNotes(len(notes))); err != nil {
				return err
			}
			if err := c.sayEach(notes, "note: "); err != nil {
				return err
			}
		}
	}
	if c.json {
		if err := c.printJSON(map[string]any{"mistakes": mistakes, "notes": allNotes}); err != nil {
			return err
		}
	} else if err := c.sayEach(mistakes, ""); err != nil {
		return err
	}
	if len(mistakes) > 0 {
		return badResult("") // exit code 3, without a further message
	}
	return nil
}

// sayEach writes mistakes or notes, each in a line.
func (c *command) sayEach(found []mistake, prefix string) error {
	for _, m := range found {
		m.Reason = prefix + m.Reason
		if err := c.say("%s", m); err != nil {
			return err
		}
	}
	return nil
}

// checkFile checks a JSON or YAML job file, or a crontab. Its mistakes are in a *jobfile.Error; notes are
// warnings about valid content. Unless checkSecrets is set, no secret is read, so the check works on any
// machine. systemCrontab means that crontab lines have a user column.
func (c *command) checkFile(ctx context.Context, name string, checkSecrets, systemCrontab bool) (jobs []chronos.Job, notes []mistake, err error) {
	text, err := c.readText(name)
	if err != nil {
		return nil, nil, err
	}
	o := jobfile.Options{}
	if !checkSecrets {
		o.LookupEnv = func(string) (string, bool) { return unreadSecret, true }
		o.ReadFile = func(string) ([]byte, error) { return []byte(unreadSecret), nil }
	}
	crontabOptions := jobfile.CrontabOptions{Zone: time.UTC, System: systemCrontab}
	kind := kindOf(name, text)
	findPlaces := placesInJSON
	switch kind {
	case "json":
		jobs, err = jobfile.ParseWith(bytes.NewReader(text), o)
	case "yaml":
		jobs, err = yaml.Parse(bytes.NewReader(text), o)
		findPlaces = placesInYAML
	default:
		var crontabNotes []jobfile.Note
		jobs, crontabNotes, err = jobfile.ParseCrontab(bytes.NewReader(text), crontabOptions)
		for _, n := range crontabNotes {
			notes = append(notes, mistake{File: name, Line: n.Line, Reason: n.Text})
		}
		findPlaces = func(text []byte, wanted map[int]bool) map[int]place {
			return placesInCrontab(text, wanted, crontabOptions)
		}
	}
	if err != nil {
		return nil, notes, err
	}
	refused, err := refusedJobs(ctx, jobs)
	if err != nil {
		return nil, notes, err
	}
	if len(refused) > 0 {
		refused = refused[:min(len(refused), jobfile.MaxProblems)]
		wanted := map[int]bool{}
		for _, e := range refused {
			wanted[e.Index] = true
		}
		return nil, notes, problemsOf(refused, findPlaces(text, wanted), kind != "crontab")
	}
	if kind != "crontab" { // whose notes have these already
		notes = scheduleNotes(name, jobs, func(wanted map[int]bool) map[int]place { return findPlaces(text, wanted) })
	}
	return jobs, notes, nil
}

// readText reads a job file or a crontab as UTF-8, and no more of it than such a file may have.
func (c *command) readText(name string) ([]byte, error) {
	if name == "-" {
		return jobfile.ReadText(c.in)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return jobfile.ReadText(f)
}

// problemsOf converts the errors of jobs to those of their file. withPaths is false for a file without
// fields.
func problemsOf(refused []chronos.JobError, places map[int]place, withPaths bool) *jobfile.Error {
	out := &jobfile.Error{}
	for _, e := range refused {
		field := ""
		reason := e.Err.Error()
		if bad := (*chronos.FieldError)(nil); errors.As(e.Err, &bad) {
			field = fileField(bad.Field)
			reason = bad.Reason
		}
		at := places[e.Index].find(field)
		p := jobfile.Problem{Line: at.line, Column: at.column, Job: e.Job, Reason: strings.TrimSpace(field + " " + reason)}
		if withPaths {
			p.Path = strings.TrimSuffix(fmt.Sprintf("jobs[%d].%s", e.Index, field), ".")
			p.Reason = reason
		}
		out.Problems = append(out.Problems, p)
	}
	return out
}

// scheduleNotes returns the warnings about the schedules of a job file.
func scheduleNotes(name string, jobs []chronos.Job, findPlaces func(wanted map[int]bool) map[int]place) (notes []mistake) {
	suspects := map[int]bool{}
	hasWarnings := map[string]bool{}
	for i, j := range jobs {
		text := j.Schedule.String()
		if _, known := hasWarnings[text]; !known {
			hasWarnings[text] = len(scheduleWarnings(text)) > 0
		}
		if hasWarnings[text] {
			suspects[i] = true
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	places := findPlaces(suspects)
	for _, i := range slices.Sorted(maps.Keys(suspects)) {
		// The written text can show what was meant, as with CRON_TZ=UTC, which String leaves out.
		at := places[i].find("schedule")
		for _, text := range scheduleWarnings(cmp.Or(at.text, jobs[i].Schedule.String())) {
			notes = append(notes, mistake{File: name, Line: at.line, Column: at.column, Job: jobs[i].ID, Reason: text})
		}
	}
	return notes
}

// kindOf returns the format of a file, judging by its extension and its content.
func kindOf(name string, text []byte) string {
	switch ext := strings.ToLower(filepath.Ext(name)); {
	case ext == ".json" || bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")):
		return "json"
	case ext == ".yaml" || ext == ".yml" || bytes.HasPrefix(text, []byte("jobs:")) || bytes.Contains(text, []byte("\njobs:")):
		return "yaml"
	}
	return "crontab"
}
