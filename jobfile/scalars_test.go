package jobfile_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
)

func parseFields(fields string) ([]chronos.Job, error) {
	return jobfile.Parse(strings.NewReader(`{"jobs": [{"id": "a", ` + fields + `}]}`))
}

func TestFormsWithOneMeaning(t *testing.T) {
	const nothing = `"note": ""`
	for _, c := range [][2]string{
		{`"description": null, "schedule": null, "labels": null, "retry": null, "webhook": null, "parallel": null, "payload": null, "payload_base64": null`, nothing},
		{`"timeout": "", "overlap": "", "parallel": "", "remove_after": "", "retry": {"multiplier": ""}, "placement": [], "labels": []`, nothing},
		{`"timeout": 0`, nothing},
		{`"parallel": 16.0, "priority": "-3", "max_runs": 1e+06, "buffer_max": " 16.0 "`, `"parallel": 16, "priority": -3, "max_runs": 1000000, "buffer_max": 16`},
		{`"retry": {"multiplier": "1.5", "no_jitter": "True"}`, `"retry": {"multiplier": 1.5, "no_jitter": true}`},
		{`"remove_after": "yes", "run_at_start": 1, "pause_on_failure": "false"`, `"remove_after": true, "run_at_start": true`},
		{`"overlap": "BUFFER_ONE"`, `"overlap": "buffer_one"`},
		{`"labels": {"a": 1.10, "b": null, "c": true}, "payload": 17`, `"labels": {"a": "1.10", "b": "", "c": "true"}, "payload": "17"`},
		{`"payload": "x", "payload_json": null, "payload_base64": ""`, `"payload": "x"`},
		{`"payload_json": null, "payload": ""`, `"payload": ""`},
		{`"payload_json": null`, `"payload": "null"`},
		{`"payload_json": {"n": 16.0, "s": "16", "x": null}`, `"payload": "{\"n\":16.0,\"s\":\"16\",\"x\":null}"`},
		{`"handler": null, "webhook": {"bearer": null, "success_codes": ["200", 204.0], "retry_codes": 409}`, `"webhook": {"success_codes": [200, 204], "retry_codes": [409]}`},
		{`"webhook": {"bearer": {"env": null, "file": "", "keep": "true"}}`, `"webhook": {"bearer": {"keep": true}}`},
	} {
		got, err := parseFields(c[0])
		want, _ := parseFields(c[1])
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", c[0], got, err)
		}
	}
}

func TestFormsWithSeveralMeanings(t *testing.T) {
	for _, fields := range []string{
		`"parallel": "1.000"`, `"parallel": 1.000`, `"parallel": "1,000"`, `"parallel": "010"`, `"parallel": "0x10"`, `"parallel": "16.5"`,
		`"parallel": 16.00000000000000000001`, `"parallel": 1e30`, `"parallel": 1e999999999`, `"retry": {"multiplier": "NaN"}`,
		`"timeout": "300"`, `"payload_base64": 1234`, `"remove_after": 2`, `"handler": null`, `"colour": null`, `"note": null, "note": "x"`,
		`"webhook": {"success_codes": [null]}`, `"webhook": {"success_codes": [""]}`, `"webhook": {"bearer": {"env": null}}`,
	} {
		if _, err := parseFields(fields); err == nil {
			t.Errorf("%s is accepted", fields)
		}
	}
}

func TestCommentsAreRefusedByName(t *testing.T) {
	for _, text := range []string{"\n// a\n{}", "{\n/* a */}", "{\"jobs\": [],\n# a\n}", "{\"jobs\": []}\n// a", "{\"jobs\":\n[1 // a\n]}", "{\"jobs\":\n/* a */ []}"} {
		if _, err := jobfile.Parse(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), "line 2") || !strings.Contains(err.Error(), "remove the comment") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestForeignSyntaxIsRefusedByName(t *testing.T) {
	for text, want := range map[string]string{"```json\n{}\n```": "Markdown", `{"jobs": [NaN]}`: "NaN"} {
		if _, err := jobfile.Parse(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestBlankIsNoListOfSecrets(t *testing.T) {
	for _, field := range []string{"secrets", "secret_headers"} {
		for value, accepted := range map[string]bool{`""`: false, `null`: true, `[]`: true} {
			text := `{"jobs": [{"id": "a", "webhook": {"url": "https://example.com", "` + field + `": ` + value + `}}]}`
			if _, err := jobfile.Parse(strings.NewReader(text)); (err == nil) != accepted {
				t.Errorf("%s is %s: %v", field, value, err)
			}
		}
	}
}
