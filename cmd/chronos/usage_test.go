package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
)

// Wrong use is explained in words, with the exit code for it.
func TestWrongUse(t *testing.T) {
	w := newTerminal(t)
	for _, c := range []struct {
		args []string
		has  string
	}{
		{[]string{"why"}, "why needs the ID of a job"},
		{[]string{"why", "a", "b"}, `"b" is too much`},
		{[]string{"jobs", "--server", "http://host", "--dir", "."}, "give --server or --dir, not both"},
		{[]string{"crontab", "import", "-", "--yes", "--output", "x"}, "give --yes or --output, not both"},
		{[]string{"jobs", "--label", "team in"}, "write it like env=prod"},
		{[]string{"next", "@reboot"}, "when the program starts"},
		{[]string{"next", "*/90 * * * *"}, "@every 1h30m"},
	} {
		if out := w.want(exitUsage, c.args...); !strings.Contains(out, c.has) {
			t.Errorf("%q does not say %q: %s", c.args, c.has, out)
		}
	}
}

// --label takes selectors, and a plain value with a comma as before. An empty list says what was
// looked for.
func TestLabels(t *testing.T) {
	inIncident(t, func(t *testing.T, i *incident) {
		for id, labels := range map[string]map[string]string{
			"in-prod": {"env": "prod", "area": "eu,us"}, "in-test": {"env": "test"}, "anywhere": {"infra": ""},
		} {
			if _, err := i.s.Put(t.Context(), chronos.Job{ID: id, Handler: "work", Labels: labels}); err != nil {
				t.Fatal(err)
			}
		}
		for label, want := range map[string]string{
			"env=prod": "in-prod", "env!=prod,env": "in-test", "env in (prod,stage)": "in-prod", "infra": "anywhere", "area=eu,us": "in-prod",
			"env=prod,env=test": `no job matches --label "env=prod,env=test"`,
		} {
			out := i.want(exitDone, "jobs", "--label", label)
			if !strings.Contains(out, want) || strings.Count(out, "in-")+strings.Count(out, "anywhere") > 1 {
				t.Errorf("--label %q: %s", label, out)
			}
		}
	})
}

// check and next say what is left out, and what means something else elsewhere.
func TestNotes(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"crontab":   "@reboot /bin/warm-up\n*/90 * * * * /bin/poll\n",
		"jobs.yaml": "jobs:\n  - id: report\n    handler: report\n    schedule: 0 0 12 ? * 2-6\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	w := newTerminal(t)
	out := w.want(exitDone, "check", dir+"/crontab", dir+"/jobs.yaml") + w.want(exitDone, "next", "0 0 12 ? * 2#1,3")
	for _, has := range []string{
		"crontab: 1 job, no mistakes, 2 notes", "crontab:1: note: @reboot", "write @every 90m", `(job "report") note: day of the week 2-6 is TUE-SAT here, and MON-FRI in Quartz`,
		"TUE#1,WED here, and MON#1,TUE in Quartz",
	} {
		if !strings.Contains(out, has) {
			t.Errorf("has no %q: %s", has, out)
		}
	}
}
