package yaml_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
	"github.com/chronos-go/chronos/jobfile/yaml"
)

var env = jobfile.Options{LookupEnv: func(name string) (string, bool) { return "s3cret", name == "TOKEN" }}

func parse(text string) ([]chronos.Job, error) { return yaml.Parse(strings.NewReader(text), env) }

const file = `# what this shop does
x-retry: &retry
  max_attempts: 3
  initial: 5m
jobs:
  - id: nightly
    schedule: CRON_TZ=Europe/Berlin 30 2 * * *
    handler: report
    description: 2026-11-26
    timeout: 1h30m
    retry:
      <<: *retry
      initial: 1m
    payload_json:
      b: [1.50, 0x10, yes, ~]
      a: "text"
    labels: {team: shop, 7: "1"}
  - id: ping
    schedule: "@every 5m"
    retry: *retry
    remove_after: true
    webhook:
      url: https://example.com
      bearer: {env: TOKEN}
      success_codes: [200, 204]
`

func TestParse(t *testing.T) {
	jobs, err := parse(file)
	if err != nil {
		t.Fatal(err)
	}
	a, b := jobs[0], jobs[1]
	if a.ID != "nightly" || a.Schedule.String() != "CRON_TZ=Europe/Berlin 30 2 * * *" || a.Description != "2026-11-26" || a.Timeout != 90*time.Minute ||
		a.Retry != (chronos.Retry{MaxAttempts: 3, Initial: time.Minute}) || !reflect.DeepEqual(a.Labels, map[string]string{"team": "shop", "7": "1"}) {
		t.Errorf("%+v", a)
	}
	if want := `{"b":[1.50,16,"yes",null],"a":"text"}`; string(a.Payload) != want {
		t.Errorf("payload %s, want %s", a.Payload, want)
	}
	if b.Retry.Initial != 5*time.Minute || b.Webhook.Bearer != "s3cret" || !b.RemoveAfter || len(b.Webhook.SuccessCodes) != 2 {
		t.Errorf("%+v", b)
	}
}

// The same jobs come of the JSON that jobfile writes.
func TestParseJSON(t *testing.T) {
	jobs, err := parse(file)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	o := jobfile.WriteOptions{Secret: func(_, _ string) jobfile.Reference { return jobfile.Reference{Env: "TOKEN"} }}
	if err := jobfile.Write(&b, jobs, o); err != nil {
		t.Fatal(err)
	}
	again, err := parse(b.String())
	if err != nil {
		t.Fatal(err)
	}
	var second bytes.Buffer
	if err := jobfile.Write(&second, again, o); err != nil || second.String() != b.String() {
		t.Errorf("%v\n%s\n%s", err, b.String(), second.String())
	}
}

func TestProblems(t *testing.T) {
	laughs := "x-a: &a [1,1,1,1,1,1,1,1,1,1]\n"
	for c := 'b'; c < 'i'; c++ {
		laughs += "x-" + string(c) + ": &" + string(c) + " [" + strings.Repeat("*"+string(c-1)+",", 10) + "]\n"
	}
	echoes := "x-a: &a " + strings.Repeat("x", 1000) + "\nx-b: &b [" + strings.Repeat("*a,", 1000) + "]\n" +
		"jobs: [{id: a, payload_json: [" + strings.Repeat("*b,", 100) + "]}]\n"
	for _, tc := range []struct{ name, text, want string }{
		{"nothing", "\n# only this\n", "is empty; no jobs at all are written as jobs: []"},
		{"tab", "jobs:\n\t- id: a\n", "line 2: is not YAML"},
		{"indentation", "jobs:\n  - id: a\n   handler: b\n", "is not YAML"},
		{"star", "jobs:\n  - id: a\n    schedule: */5 * * * *\n", "line 3: is not YAML"},
		{"anchor", "jobs: *none\n", "is not YAML: unknown anchor"},
		{"documents", "jobs: []\n---\njobs: []\n", "line 2: has a second document"},
		{"list", "- id: a\n", "line 1: the file is a list"},
		{"field", "jobs:\n  - id: a\n    scheduel: x\n", `line 3: jobs[0].scheduel (job "a") is not a field that a job file knows; "schedule" was meant, perhaps`},
		{"twice", "jobs:\n  - id: a\n    timeout: 1m\n    timeout: 2m\n", "line 4: jobs[0].timeout (job \"a\") is there twice"},
		{"no value", "jobs:\n  - id: a\n    handler:\n", "line 3: jobs[0].handler (job \"a\") is null"},
		{"unit", "jobs:\n  - id: a\n    timeout: 300\n", "line 3: jobs[0].timeout (job \"a\") has no unit"},
		{"maybe", "jobs:\n  - id: a\n    remove_after: maybe\n", "line 3: jobs[0].remove_after (job \"a\") is a text where a boolean is wanted"},
		{"secret", "jobs:\n  - id: a\n    webhook:\n      url: https://x\n      bearer: s3cret\n", "line 5: jobs[0].webhook.bearer (job \"a\") is written out"},
		{"binary", "jobs:\n  - id: a\n    payload: !!binary AAEC\n", "line 3: has the tag"},
		{"infinity", "jobs:\n  - id: a\n    payload_json: .inf\n", "line 3: is not a number that JSON has"},
		{"key", "jobs:\n  - ? [a]\n    : b\n", "line 2: has a name that is not a text"},
		{"merge", "jobs:\n  - id: a\n    <<: b\n", "line 3: << takes an object"},
		{"itself", "jobs:\n  - &a [*a]\n", "line 2: *a is within what it stands for"},
		{"deep", "jobs: " + strings.Repeat("[", 150) + strings.Repeat("]", 150), "is nested more than 100 deep"},
		{"laughs", laughs + "jobs: []\n", "comes to more than 1000000 values"},
		{"echoes", echoes, "repeats more than 64 MiB of text by aliases"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			jobs, err := parse(tc.text)
			var bad *jobfile.Error
			if jobs != nil || !errors.As(err, &bad) || !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%v\nand not\n%s", err, tc.want)
			}
			if err != nil && strings.Contains(err.Error(), "s3cret") {
				t.Errorf("it shows a secret: %v", err)
			}
		})
	}
}

// Whatever a file holds, it gives jobs or an error that says what is wrong.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{file, "", "jobs: []", "jobs:\n- &a {id: a, <<: *a}\n", "a: !!float x\n", "{\"jobs\": [1]}", "jobs: [{id: a, payload_json: {1e3: 0o7, x: 1_0}}]"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		jobs, err := parse(text)
		var bad *jobfile.Error
		if err != nil && (jobs != nil || !errors.As(err, &bad) || len(bad.Problems) == 0) {
			t.Fatalf("%v, %v", jobs, err)
		}
		if err != nil {
			return
		}
		var b bytes.Buffer
		o := jobfile.WriteOptions{Secret: func(_, _ string) jobfile.Reference { return jobfile.Reference{Env: "TOKEN"} }}
		if err := jobfile.Write(&b, jobs, o); err != nil {
			t.Fatal(err)
		}
		if _, err := jobfile.ParseWith(&b, env); err != nil {
			t.Fatalf("%v\n%s", err, b.String())
		}
	})
}

// The package comments of jobfile and of this package show the same file.
func TestComments(t *testing.T) {
	o := jobfile.Options{LookupEnv: func(string) (string, bool) { return "s3cret", true }}
	var written []string
	for _, c := range []struct {
		file, begins string
		parse        func(io.Reader, jobfile.Options) ([]chronos.Job, error)
	}{
		{"../doc.go", "{\n", jobfile.ParseWith},
		{"doc.go", "jobs:\n", yaml.Parse},
	} {
		jobs, err := c.parse(strings.NewReader(shown(t, c.file, c.begins)), o)
		if err != nil {
			t.Fatalf("%s: %v", c.file, err)
		}
		var b bytes.Buffer
		w := jobfile.WriteOptions{Secret: func(_, _ string) jobfile.Reference { return jobfile.Reference{Env: "PING_TOKEN"} }}
		if err := jobfile.Write(&b, jobs, w); err != nil {
			t.Fatal(err)
		}
		written = append(written, b.String())
	}
	if written[0] != written[1] {
		t.Errorf("they are not the same: %s", written)
	}
}

// shown returns the block of a package comment that begins with the given text.
func shown(t *testing.T, file, begins string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, block, found := strings.Cut(string(text), "//\n//\t"+begins)
	block, _, ends := strings.Cut(block, "\n//\n")
	if !found || !ends {
		t.Fatalf("%s shows no file", file)
	}
	return begins + strings.ReplaceAll("\n"+block, "\n//\t", "\n")[1:]
}

// TestFilesAsSaved reads files that programs and people write.
func TestFilesAsSaved(t *testing.T) {
	widen := func(latin1 string) string { return strings.Join(strings.Split(latin1, ""), "\x00") + "\x00" }
	for _, c := range []struct{ name, text, want string }{
		{"JSON of Python", `{"jobs": [{"id": "a", "handler": "h", "description": "\ud83d\ude80 a\/b"}]}`, "🚀 a/b"},
		{"old Macs", "jobs:\r  - id: a\r    handler: h\r    description: x\r", "x"},
		{"a byte-order mark and Windows", "\ufeffjobs:\r\n  - id: a\r\n    handler: h\r\n    description: x\r\n", "x"},
		{"UTF-16 of PowerShell", "\xff\xfe" + widen("jobs:\r\n  - id: a\r\n    handler: h\r\n    description: M\xfcller\r\n"), "M\u00fcller"},
		{"UTF-16 without a mark", widen("jobs: []\n"), "line 1: looks like UTF-16 without a byte-order mark"},
		{"a postal code", "jobs:\n  - id: a\n    handler: h\n    payload_json: {dresden: 01067}\n", "line 4: is 01067, a number that begins with 0"},
		{"a phone number", "jobs:\n  - id: a\n    handler: h\n    payload_json: {phone: 0891234567}\n", "line 4: is 0891234567, a number that begins with 0"},
		{"a fraction", "jobs:\n  - id: a\n    handler: h\n    description: x\n    payload_json: [0.5, 0, -0.25, 0x1F]\n", "x"},
	} {
		jobs, err := yaml.Parse(strings.NewReader(c.text), jobfile.Options{})
		switch {
		case err != nil && !strings.Contains(err.Error(), c.want), err == nil && jobs[0].Description != c.want:
			t.Errorf("%s: got %+v, %v, want %s", c.name, jobs, err, c.want)
		}
	}
}

// Many jobs are no aliases.
func TestManyJobs(t *testing.T) {
	var b strings.Builder
	b.WriteString("jobs:\n")
	for i := range 180_000 {
		fmt.Fprintf(&b, "- {id: job-%d, handler: h, schedule: \"0 9 * * *\"}\n", i)
	}
	if jobs, err := yaml.Parse(strings.NewReader(b.String()), jobfile.Options{}); err != nil || len(jobs) != 180_000 {
		t.Errorf("%d jobs, %v", len(jobs), err)
	}
}

func TestValuesThatWouldChange(t *testing.T) {
	for value, want := range map[string]string{"M\xfcller": "line 4: is not UTF-8", "+4930123456": "line 4: is +4930123456"} {
		if _, err := parse("jobs:\n- id: a\n  handler: h\n  payload_json: " + value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", value, err, want)
		}
	}
}

func TestFileFromATemplate(t *testing.T) {
	got, err := parse("---\n# Source: a\n---\njobs:\n- id: 4711\n  description:\n  schedule: null\n  retry:\n  parallel: 16.0\n  labels: {v: 1.10}\n  remove_after: yes\n---\n")
	want := []chronos.Job{{ID: "4711", Parallel: 16, Labels: map[string]string{"v": "1.10"}, RemoveAfter: true}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestCausesAreNamed(t *testing.T) {
	for rest, want := range map[string]string{
		"\thandler: h":                 "line 3 has a tab",
		"  labels:\n  \ta: b":          "line 4 has a tab",
		"\u00a0\u00a0handler: h":       "line 3 has a no-break space",
		"  handler:\u00a0h\n  note: n": "line 3 has a no-break space",
		"-\u00a0id: b":                 "line 3 has a no-break space",
		"  overlap: sk\u200bip":        "line 3 has an invisible character (U+200B)",
		"  labels:\n    \u00a0a: b":    "line 4 has a no-break space",
		"  labels: {a:\u00a0b}":        "line 3 has a no-break space",
		"  labels: {a: 0x10}":          "put it in quotes",
		"  labels: {team:shop}":        "a space after the colon",
		"  schedule:":                  "is empty; leave it out",
		"  webhook:\n    bearer:":      "is not a reference to a secret",
	} {
		if _, err := parse("jobs:\n- id: a\n" + rest + "\n"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", rest, err, want)
		}
	}
	if jobs, err := parse("jobs:\n- id: a\n  note: 5\u00a0km\n  payload: |\n    a:\n    \tb\n"); err != nil || string(jobs[0].Payload) != "a:\n\tb\n" {
		t.Errorf("within texts: %+v, %v", jobs, err)
	}
}
