package chronos

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
)

// jobField is a field of a definition: an example, what must be set beside it, and who has to
// know of it.
type jobField struct {
	set       func(*Job)
	with      func(*Job)
	simulated bool // Simulate respects it
}

// jobFields has every field of Job. CONTRIBUTING.md lists what a new one needs.
var jobFields = map[string]jobField{
	"Schedule":              {set: func(j *Job) { j.Schedule = Every(time.Hour) }, simulated: true},
	"RunAtStart":            {set: func(j *Job) { j.RunAtStart = true }},
	"Handler":               {set: func(j *Job) { j.Handler = "another" }},
	"Payload":               {set: func(j *Job) { j.Payload = []byte("x") }},
	"Labels":                {set: func(j *Job) { j.Labels = map[string]string{"a": "b"} }},
	"Description":           {set: func(j *Job) { j.Description = "x" }},
	"Overlap":               {set: func(j *Job) { j.Overlap = OverlapAllowAll }, simulated: true},
	"TriggerOverlap":        {set: func(j *Job) { j.TriggerOverlap = OverlapAllowAll }, simulated: true},
	"Parallel":              {set: func(j *Job) { j.Parallel = 7 }, simulated: true},
	"Batch.Size":            {set: func(j *Job) { j.Batch.Size = 7 }, with: func(j *Job) { j.Batch.Size = 2 }},
	"Batch.Wait":            {set: func(j *Job) { j.Batch.Wait = time.Hour }, with: func(j *Job) { j.Batch.Size = 2 }},
	"Batch.ByGroup":         {set: func(j *Job) { j.Batch.ByGroup = true }, with: func(j *Job) { j.Batch.Size = 2 }},
	"PauseGroupOnFailure":   {set: func(j *Job) { j.PauseGroupOnFailure = true }},
	"BufferMax":             {set: func(j *Job) { j.BufferMax = 7 }, with: func(j *Job) { j.Overlap = OverlapBufferAll }, simulated: true},
	"Misfire":               {set: func(j *Job) { j.Misfire = MisfireSkip }},
	"CatchUpMax":            {set: func(j *Job) { j.CatchUpMax = 7 }, with: func(j *Job) { j.Misfire = MisfireAll }},
	"CatchUpWindow":         {set: func(j *Job) { j.CatchUpWindow = time.Hour }},
	"StartDeadline":         {set: func(j *Job) { j.StartDeadline = time.Hour }},
	"Expires":               {set: func(j *Job) { j.Expires = time.Hour }},
	"Retry.MaxAttempts":     {set: func(j *Job) { j.Retry.MaxAttempts = 7 }},
	"Retry.Initial":         {set: func(j *Job) { j.Retry.Initial = time.Minute }},
	"Retry.Multiplier":      {set: func(j *Job) { j.Retry.Multiplier = 3 }},
	"Retry.Max":             {set: func(j *Job) { j.Retry.Max = time.Minute }},
	"Retry.MaxElapsed":      {set: func(j *Job) { j.Retry.MaxElapsed = time.Hour }},
	"Retry.NoJitter":        {set: func(j *Job) { j.Retry.NoJitter = true }},
	"Retry.MaxLost":         {set: func(j *Job) { j.Retry.MaxLost = 7 }},
	"Delivery":              {set: func(j *Job) { j.Delivery = AtMostOnce }},
	"Timeout":               {set: func(j *Job) { j.Timeout = time.Hour }},
	"Placement.Labels":      {set: func(j *Job) { j.Placement.Labels = map[string]string{"a": "b"} }},
	"Placement.EveryNode":   {set: func(j *Job) { j.Placement.EveryNode = true }, simulated: true},
	"Placement.Sticky":      {set: func(j *Job) { j.Placement.Sticky = true }},
	"Concurrency.Key":       {set: func(j *Job) { j.Concurrency.Key = "x" }},
	"Concurrency.Limit":     {set: func(j *Job) { j.Concurrency.Limit = 7 }, with: func(j *Job) { j.Concurrency.Key = "x" }},
	"Follow.Job":            {set: func(j *Job) { j.Follow.Job = "x" }, simulated: true},
	"Follow.Labels":         {set: func(j *Job) { j.Follow.Labels = map[string]string{"a": "b"} }, simulated: true},
	"Follow.On":             {set: func(j *Job) { j.Follow.On = FollowAny }, with: func(j *Job) { j.Follow.Job = "x" }, simulated: true},
	"Follow.Each":           {set: func(j *Job) { j.Follow.Each = true }, with: func(j *Job) { j.Follow.Job = "x" }, simulated: true},
	"Concurrency.Rate":      {set: func(j *Job) { j.Concurrency.Rate = 7 }, with: func(j *Job) { j.Concurrency.Key = "x" }, simulated: true},
	"Concurrency.Per":       {set: func(j *Job) { j.Concurrency.Per = time.Hour }, with: func(j *Job) { j.Concurrency = Concurrency{Key: "x", Rate: 7} }, simulated: true},
	"Concurrency.PerGroup":  {set: func(j *Job) { j.Concurrency.PerGroup = 7 }, simulated: true},
	"Priority":              {set: func(j *Job) { j.Priority = 7 }},
	"MaxRuns":               {set: func(j *Job) { j.MaxRuns = 7 }, simulated: true},
	"RemoveAfter":           {set: func(j *Job) { j.RemoveAfter = true }},
	"PauseOnFailure":        {set: func(j *Job) { j.PauseOnFailure = true }},
	"PauseAfterFailures":    {set: func(j *Job) { j.PauseAfterFailures = 7 }},
	"RunOnFullDisk":         {set: func(j *Job) { j.RunOnFullDisk = true }},
	"SucceedWithin":         {set: func(j *Job) { j.SucceedWithin = time.Hour }},
	"Retention.Age":         {set: func(j *Job) { j.Retention.Age = time.Hour }},
	"Retention.Count":       {set: func(j *Job) { j.Retention.Count = 7 }},
	"Retention.Versions":    {set: func(j *Job) { j.Retention.Versions = 7 }},
	"Webhook.URL":           {set: func(j *Job) { j.Webhook.URL = "https://example.com" }, with: webhook},
	"Webhook.SecretURL":     {set: func(j *Job) { j.Webhook.SecretURL = "x" }, with: webhook},
	"Webhook.Method":        {set: func(j *Job) { j.Webhook.Method = "PUT" }, with: webhook},
	"Webhook.Headers":       {set: func(j *Job) { j.Webhook.Headers = map[string]string{"X-A": "b"} }, with: webhook},
	"Webhook.SecretHeaders": {set: func(j *Job) { j.Webhook.SecretHeaders = map[string]Secret{"X-A": "b"} }, with: webhook},
	"Webhook.BasicUser":     {set: func(j *Job) { j.Webhook.BasicUser = "x" }, with: webhook},
	"Webhook.BasicPassword": {set: func(j *Job) { j.Webhook.BasicPassword = "x" }, with: webhook},
	"Webhook.Bearer":        {set: func(j *Job) { j.Webhook.Bearer = "x" }, with: webhook},
	"Webhook.Secrets":       {set: func(j *Job) { j.Webhook.Secrets = []Secret{"x"} }, with: webhook},
	"Webhook.SuccessCodes":  {set: func(j *Job) { j.Webhook.SuccessCodes = []int{200} }, with: webhook},
	"Webhook.RetryCodes":    {set: func(j *Job) { j.Webhook.RetryCodes = []int{404} }, with: webhook},
	"Webhook.MaxResponse":   {set: func(j *Job) { j.Webhook.MaxResponse = 7 }, with: webhook},
	"Webhook.FollowRedirects": {
		set: func(j *Job) { j.Webhook.FollowRedirects = 7 }, with: webhook,
	},
	"Webhook.PauseOnGone": {set: func(j *Job) { j.Webhook.PauseOnGone = true }, with: webhook},
	"Webhook.ContentType": {set: func(j *Job) { j.Webhook.ContentType = "text/plain" }, with: webhook},

	"Concurrency.RatePerGroup": {set: func(j *Job) { j.Concurrency.RatePerGroup = 7 }, simulated: true},
}

func webhook(j *Job) { j.Handler, j.Webhook = "", &Webhook{URL: "http://localhost"} }

// TestJobFields fails if a field of Job is not stored, is not read back, or is unknown to Simulate.
func TestJobFields(t *testing.T) {
	for _, name := range fieldNames(reflect.TypeFor[Job](), "") {
		if _, known := jobFields[name]; !known {
			t.Errorf("Job.%s is new: add it to jobFields, and see \"A new job field\" in CONTRIBUTING.md", name)
		}
	}
	s := new(Scheduler)
	for name, field := range jobFields {
		base := Job{ID: "job", Handler: "h"}
		if field.with != nil {
			field.with(&base)
		}
		job := base
		if base.Webhook != nil {
			hook := *base.Webhook
			job.Webhook = &hook
		}
		field.set(&job)
		def := job.definition(nil)
		if proto.Equal(def, base.definition(nil)) {
			t.Errorf("Job.%s is not stored: see Job.definition", name)
		}
		read := s.jobFrom(job.ID, def)
		again := read.definition(def)
		if dropRepeatedSkip(again, &read, def); !proto.Equal(def, again) {
			t.Errorf("Job.%s is stored, but not read back: see Scheduler.jobFrom", name)
		}
		changes := base.Diff(job)
		if len(changes) != 1 || !sameField(changes[0].Field, name) {
			t.Errorf("Job.%s is not what Job.Diff finds: %v", name, changes)
		}
		var schedules schedule.BuilderCache
		before, err := base.simulated(nil, &schedules)
		if err != nil {
			t.Fatal(err)
		}
		after, err := job.simulated(nil, &schedules)
		differs := !reflect.DeepEqual(before, after)
		if err != nil || differs != field.simulated {
			t.Errorf("Job.%s: Simulate respects it: %v, want %v (%v): see Job.simulated", name, differs, field.simulated, err)
		}
	}
}

// sameField reports whether a name such as retry.max_attempts or labels[a] stands for a field such as
// Retry.MaxAttempts or Labels.
func sameField(written, field string) bool {
	written, _, _ = strings.Cut(written, "[")
	return strings.EqualFold(strings.ReplaceAll(written, "_", ""), field)
}

// fieldNames are the paths of all fields of a definition.
func fieldNames(of reflect.Type, path string) (out []string) {
	for f := range of.Fields() {
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case path == "" && nonDefinitionFields[f.Name]:
		case inner.Kind() == reflect.Struct && inner != reflect.TypeFor[Schedule]():
			out = append(out, fieldNames(inner, path+f.Name+".")...)
		default:
			out = append(out, path+f.Name)
		}
	}
	return out
}

func TestHighestLevelIsInTheManual(t *testing.T) {
	page, err := os.ReadFile("docs/upgrading.md")
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(fmt.Sprintf(`(?m)^\| %d \|`, raftfsm.Level)).Match(page) {
		t.Errorf("docs/upgrading.md does not say what needs feature level %d", raftfsm.Level)
	}
}

func TestOutputText(t *testing.T) {
	long := strings.Repeat("x", parentOutputMax-1)
	for _, c := range []struct{ output, want string }{
		{"", ""},
		{"rows: 7", "rows: 7"},
		{"\xff\x00\x01", ""},
		{long + "ab", long + "a"},
		{long + "é", long}, // not half a character
		{long[:parentOutputMax-3] + "\xff" + long, ""},
	} {
		if got := outputText([]byte(c.output)); got != c.want {
			t.Errorf("%.20q… (%d bytes): got %d bytes, want %d", c.output, len(c.output), len(got), len(c.want))
		}
	}
}

func TestLabelQuery(t *testing.T) {
	labels := map[string]string{"env": "prod", "team": "a", "empty": "", "owner": "the billing (EU)", "in": "in"}
	for text, want := range map[string]bool{
		"": true, " ": true, "env": true, "!env": false, "! env": false, "old": false, "!old": true,
		"env=prod": true, "env == prod": true, "env=test": false, "env!=prod": false, "env != test": true, "old!=x": true,
		"team in (a, b)": true, "team in (b,a,c,a)": true, "team in (b)": false, "team notin (a,b)": false, "old notin (a)": true, "team\tin\n(a)": true,
		"empty=": true, "empty in (,x)": true, "team in (,x)": false, "env!=test, team in (a,b), !old": true, "env=prod,team=b": false,
		`owner="the billing (EU)"`: true, `"owner" notin ("the billing (EU)", x)`: false, `owner="\x74he billing (EU)"`: true,
		"in in (in)": true, "in!=in": false,
	} {
		q, err := parseLabels(text)
		if err != nil || q.Matches(labels) != want {
			t.Errorf("%q matches: %v, want %v (%v)", text, !want, want, err)
		}
	}
}

// TestLabelQueryErrors: each mistake is named with its place.
func TestLabelQueryErrors(t *testing.T) {
	for text, want := range map[string]string{
		",":          `a label is missing at byte 0, before ","`,
		"a,":         "a label is missing at the end",
		"a,,b":       `a label is missing at byte 2, before ",b"`,
		"=x":         `a label is missing at byte 0, before "=x"`,
		"!":          "a label is missing at the end",
		`""=x`:       `a label is missing at byte 0, before "\"\"=x"`,
		"!a=b":       `a comma is missing at byte 2, before "=b"`,
		"a b":        `=, !=, in or notin is missing at byte 2, before "b"`,
		"a>1":        `=, !=, in or notin is missing at byte 1, before ">1"`,
		"a in":       "a list in parentheses is missing at the end",
		"a in b":     `a list in parentheses is missing at byte 5, before "b"`,
		"a in ()":    `a value is missing at byte 6, before ")"`,
		"a in (b":    "a comma or a closing parenthesis is missing at the end",
		"a in (b c)": `a comma or a closing parenthesis is missing at byte 8, before "c)"`,
		"a=b=c":      `a comma is missing at byte 3, before "=c"`,
		"a=\xff":     `a comma is missing at byte 2, before "\xff"`,
		`a="b`:       `a quote is not closed, or has an invalid escape, at byte 2, before "\"b"`,
		"a=" + strings.Repeat("é", maxLabelValue):                         "more than 256 bytes, which no label has there, at byte 2",
		strings.Repeat("k", maxLabelKey+1):                                "more than 64 bytes, which no label has there, at byte 0",
		strings.Repeat("a,", maxSelectorTerms) + "a":                      "more than 64 requirements at byte 128",
		strings.Repeat(" ", maxSelector+1):                                "has 4097 bytes; at most 4096 are allowed",
		"a in(b," + strings.Repeat("c,", 2044):                            "a comma or a closing parenthesis is missing at the end",
		strings.Repeat(`a="`+strings.Repeat("\u200b", 85)+`",`, 14) + "a": "has 7211 bytes; at most 4096 are allowed", // with escapes
	} {
		q, err := parseLabels(text)
		if got := fmt.Sprint(err); !strings.HasPrefix(got, want) {
			t.Errorf("%.50q is read as %q with the error\n%s, want\n%s", text, q, got, want)
		}
	}
}

// FuzzParseLabels: what is accepted has a text that means the same.
func FuzzParseLabels(f *testing.F) {
	for _, text := range []string{"env!=prod, team in (a,b), !old", "a notin (,b)", "a==", "in in (in)", "a in (b)", `a="b c\xff", "é\"" in (")")`} {
		f.Add(text, "a", "b")
	}
	f.Fuzz(func(t *testing.T, text, key, value string) {
		q, err := parseLabels(text)
		if err != nil {
			return
		}
		again, err := parseLabels(q.String())
		if err != nil || again.String() != q.String() {
			t.Fatalf("%q is written as %q, which is read as %q: %v", text, q, again, err)
		}
		for _, labels := range []map[string]string{nil, {key: value}} {
			if q.Matches(labels) != again.Matches(labels) {
				t.Errorf("%q and %q differ for %v", text, q, labels)
			}
		}
	})
}
