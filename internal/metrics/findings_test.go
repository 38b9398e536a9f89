package metrics

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func failingKind(kind string) chronos.Finding {
	return chronos.Finding{Code: "failing", Severity: "critical", Subject: chronos.Subject{Kind: kind, Job: "a"}}
}

func findingSeries(read reader, counts FindingCounts) map[string]float64 {
	all := map[string]float64{}
	read(&State{Findings: counts}, func(value float64, labels ...string) { all[strings.Join(labels, " ")] = value })
	return all
}

func TestFindingsByKind(t *testing.T) {
	counts := new(findingCounter).count([]chronos.Finding{
		failingKind("mail"), failingKind("mail"), failingKind("bad\xff"), failingKind(""),
		{Code: "failing", Severity: "critical", Text: "And 5 more findings with the code failing."},
		{Code: "restored", Severity: "warning"},
	}, time.Now())
	want := map[string]float64{"mail failing critical": 2, "bad\uFFFD failing critical": 1, " failing critical": 1, " restored warning": 1}
	if got := findingSeries(reportFindingsByKind, counts); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := findingSeries(reportFindings, counts); got["failing critical"] != 5 || got["restored warning"] != 1 {
		t.Errorf("the totals are %v", got)
	}
}

func TestEndOfAFindingIsASample(t *testing.T) {
	const name = "mail failing critical"
	mail := []chronos.Finding{failingKind("mail")}
	var c findingCounter
	now := time.Now()
	for i, step := range []struct {
		after time.Duration
		found []chronos.Finding
		want  map[string]float64
	}{
		{0, mail, map[string]float64{name: 1}},
		{time.Minute, nil, map[string]float64{name: 0}},
		{time.Minute, mail, map[string]float64{name: 1}},
		{time.Hour, nil, map[string]float64{name: 0}}, // however rare the collections are
		{9 * time.Minute, nil, map[string]float64{name: 0}},
		{time.Minute, nil, nil},
	} {
		now = now.Add(step.after)
		if got := findingSeries(reportFindingsByKind, c.count(step.found, now)); !maps.Equal(got, step.want) {
			t.Errorf("step %d: got %v, want %v", i, got, step.want)
		}
	}
}

func TestSeriesOfFindingsAreBounded(t *testing.T) {
	var c findingCounter
	c.count([]chronos.Finding{failingKind("mail")}, time.Now())
	var found []chronos.Finding
	for i := range findingSeriesMax + 6 {
		found = append(found, failingKind(fmt.Sprint("webhook:", i)))
	}
	got := findingSeries(reportFindingsByKind, c.count(append(found, failingKind("mail"), failingKind("")), time.Now()))
	if len(got) != findingSeriesMax+2 {
		t.Errorf("there are %d series", len(got))
	}
	for name, want := range map[string]float64{"mail failing critical": 1, " failing critical": 1, "* failing critical": 7} {
		if got[name] != want {
			t.Errorf("%q is %v, want %v", name, got[name], want)
		}
	}
}

func TestEntriesOfTheListAreAlsoWarnings(t *testing.T) {
	mail := chronos.Subject{Kind: "mail"}
	counts := new(findingCounter).count([]chronos.Finding{
		failingKind("mail"), {Code: "dropped", Severity: "warning", Subject: mail},
		{Code: "hung", Severity: "warning", Subject: mail}, {Code: "hung", Severity: "warning", Subject: mail, OnList: true},
	}, time.Now())
	if got, want := findingSeries(reportFindingsOnList, counts), (map[string]float64{"mail dropped": 0, "mail hung": 1}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if findingSeries(reportFindingsByKind, counts)["mail hung warning"] != 2 || findingSeries(reportFindings, counts)["hung warning"] != 2 {
		t.Errorf("the counts are %v", counts)
	}
}
