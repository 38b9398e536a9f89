package main

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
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

Each mistake has its file, line and column. With mistakes, the exit code is 3.
Notes say what is valid, but left out or probably meant otherwise.`,
		Example: `  chronos check jobs.yaml
  chronos check /etc/cron.d/backup --system
  chronos check jobs.yaml --secrets   # where the program runs`,
		Args: needsSome("a file"),
		RunE: func(_ *cobra.Command, args []string) error {
			return c.checkFiles(args, secrets, system)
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
func (c *command) checkFiles(names []string, checkSecrets, systemCrontab bool) error {
	mistakes, allNotes := []mistake{}, []mistake{}
	for _, name := range names {
		jobs, notes, err := c.parseFile(name, checkSecrets, systemCrontab)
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

// parseFile parses a JSON or YAML job file, or a crontab; notes are warnings about valid content.
// Unless checkSecrets is set, every secret resolves to a placeholder, so the check works on any
// machine. systemCrontab means that crontab lines have a user column.
func (c *command) parseFile(name string, checkSecrets, systemCrontab bool) (jobs []chronos.Job, notes []mistake, err error) {
	text, err := c.readFile(name)
	if err != nil {
		return nil, nil, err
	}
	o := jobfile.Options{}
	if !checkSecrets {
		const placeholder = "a secret that only the program can read"
		o.LookupEnv = func(string) (string, bool) { return placeholder, true }
		o.ReadFile = func(string) ([]byte, error) { return []byte(placeholder), nil }
	}
	switch kindOf(name, text) {
	case "json":
		jobs, err = jobfile.ParseWith(bytes.NewReader(text), o)
	case "yaml":
		jobs, err = yaml.Parse(bytes.NewReader(text), o)
	default:
		var crontabNotes []jobfile.Note
		jobs, crontabNotes, err = jobfile.ParseCrontab(bytes.NewReader(text), jobfile.CrontabOptions{Zone: time.UTC, System: systemCrontab})
		for _, n := range crontabNotes {
			notes = append(notes, mistake{File: name, Line: n.Line, Reason: n.Text})
		}
	}
	for _, j := range jobs {
		for _, text := range scheduleWarnings(j.Schedule) {
			notes = append(notes, mistake{File: name, Job: j.ID, Reason: text})
		}
	}
	return jobs, notes, err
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
