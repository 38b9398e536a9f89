package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckRefusesWhatDeclareRefuses(t *testing.T) {
	dir := t.TempDir()
	for name, c := range map[string]struct {
		text string
		want []string // the beginning of each line behind the file's name; none for a valid file
	}{
		"jobs.yaml": {`x-base: &base {handler: h, retry: {max_attempts: -1}}
jobs:
  - id: nightly report
    handler: h
  - id: idle
  - id: aws
    handler: h
    schedule: 0 10 * * ? *
  - {<<: *base, id: retried}
  - {id: a, handler: h, follow: {job: b}}
  - {id: b, handler: h, follow: {job: a}}
  - {id: past, handler: h, schedule: "@at 2001-01-01T00:00:00Z"}
  - {id: java, handler: h, schedule: '@Scheduled(cron = "0 0 9 * * *", zone = ZONE)'}
`, []string{
			`:3:9: jobs[0].id (job "nightly report")`, `:5:5: jobs[1].handler (job "idle") is required`, `:8:15: jobs[2].schedule (job "aws")`,
			`:1:50: jobs[3].retry.max_attempts`, `:10:39: jobs[4].follow.job`, `:11:39: jobs[5].follow.job`, `:12:38: jobs[6].schedule`, `:13:38: jobs[7].schedule`,
		}},
		"windows.json": {"\ufeff{\"jobs\": [\r\n{\"id\": \"a\", \"handler\": \"h\", \"payload_json\": [{}]},\r\n{\"id\": \"b\",\r\n \"webhook\": {\"url\": \"ftp://x\"}}]}",
			[]string{`:4:21: jobs[1].webhook.url (job "b")`}},
		"crontab": {"# nightly\n@daily a\nA=" + strings.Repeat("a", 300_000) + "\n@daily b\n", []string{`:4: (job "b-`}},
		"secrets.yaml": {`jobs:
  - {id: a, webhook: {secret_url: {env: URL}, bearer: {keep: true}, secrets: [{file: /key}, {keep: true}]}, labels: {chronos.owner: shop}}
  - {id: b, handler: h, schedule: "CRON_TZ=Europe/Berlin @daily | CRON_TZ=UTC @weekly"}
`, nil},
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		wantCode := 3
		if c.want == nil {
			wantCode, c.want = exitDone, []string{": 2 jobs, no mistakes\n"}
		}
		w := newTerminal(t)
		w.width = 1000
		out := w.want(wantCode, "check", path)
		for _, want := range c.want {
			if !strings.Contains(out, path+want) || strings.Count(out, path) != len(c.want) {
				t.Errorf("%s: no %s, or something else, in\n%.3000s", name, want, out)
			}
		}
	}
}
