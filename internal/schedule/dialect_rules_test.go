package schedule

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

func mustLoad(t *testing.T, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// dueTimes returns the first n due times after a time, in the form of RFC 3339.
func dueTimes(t *testing.T, b Builder, after string, n int) (times []string) {
	t.Helper()
	s, err := b.Compile()
	at, errTime := time.Parse(time.RFC3339, after)
	if err != nil || errTime != nil {
		t.Fatal(b, err, errTime)
	}
	for range n {
		var ok bool
		if at, ok = s.Next(at); ok {
			times = append(times, at.Format(time.RFC3339))
		}
	}
	return times
}

func TestNamedSchedulersKeepTheirRules(t *testing.T) {
	const berlin = "CRON_TZ=Europe/Berlin "
	for text, want := range map[string]string{
		"cron('0 4 1-7 * 1')":                                                     "0 4 1-7 * 1; days=and",
		`cron("H H H * 1-5")`:                                                     "H H H * 1-5; days=and",
		"cron('0 4 */2 * 1')":                                                     "0 4 */2 * 1",
		"cron('@midnight')":                                                       "H H(0-2) * * *",
		"cron('@weekly')":                                                         "H H * * H",
		"cron('H/1 H(8-17)/1 * * *')":                                             "H H(8-17) * * *",
		berlin + "cron('30 2 * * *')":                                             berlin + "30 2 * * *; gap=skip; repeat=both",
		berlin + "cron('H H(0-7) * * *')":                                         berlin + "H H(0-7) * * *; gap=skip; repeat=both",
		berlin + "cron('H H(3-7) * * *')":                                         berlin + "H H(3-7) * * *",
		berlin + "cron('*/5 * * * *')":                                            berlin + "*/5 * * * *",
		berlin + "cron('30 2 * * *'); gap=shift":                                  berlin + "30 2 * * *; repeat=both",
		berlin + "cron(30 2 * * ? *)":                                             berlin + "30 2 * * *; gap=skip",
		berlin + "cron(30 * * * ? *)":                                             berlin + "30 * * * *; repeat=first",
		berlin + "at(2027-10-31T02:30:00)":                                        "@at 2027-10-31T00:30:00Z",
		"cron(0 0 1 1 ? */3)":                                                     "0 0 1 1 * 1970/3",
		`@Scheduled(cron = "0 0 9 * * */2")`:                                      "0 0 9 * * MON,WED,FRI,SUN",
		`@Scheduled(cron = "0 0 9 ? * 1/3")`:                                      "0 0 9 ? * MON,THU,SUN",
		`@Scheduled(cron = "0 0 9 * * SUN/2")`:                                    "0 0 9 * * SUN",
		`@Scheduled(cron = "0 0 9 * * FRI-SUN")`:                                  "0 0 9 * * FRI-SUN",
		`@Scheduled(cron = "0 0 9 * * SUN-SUN")`:                                  "0 0 9 * * 0-6",
		`@Scheduled(cron = "@weekly", scheduler = POOL)`:                          "@weekly",
		`@Scheduled(zone = "America/New_York", cron = "0 30 1 * * *") // nightly`: "CRON_TZ=America/New_York 0 30 1 * * *; repeat=both",
		"OnCalendar=*-*-* 02:30 Europe/Berlin":                                    berlin + "30 2 * * *; gap=skip",
		"*-*-* 02:30 Europe/Berlin":                                               berlin + "30 2 * * *",
		"Mon-Fri 09:00":                                                           "0 9 * * MON-FRI",
		"OnCalendar=Sat-Sun,Wed 9:00 utc":                                         "0 9 * * SAT-SUN,WED",
		"daily Japan":                                                             "CRON_TZ=Japan 0 0 * * *",
	} {
		b := CronBuilder(text)
		if _, err := b.Compile(); err != nil || b.String() != want {
			t.Errorf("%s: got %s, %v, want %s", text, b, err, want)
		}
		// The rules also hold in a zone that the program adds.
		if plain, ok := strings.CutPrefix(text, berlin); ok && strings.HasPrefix(plain, "cron") {
			zone := mustLoad(t, "Europe/Berlin")
			if in, byDefault := CronBuilder(plain).In(zone), UnionBuilder(CronBuilder(plain)).DefaultZone(zone); in.String() != want || byDefault.String() != want {
				t.Errorf("%s: got %s and %s, want %s", plain, in, byDefault, want)
			}
		}
	}
}

// A refused text keeps the reading with which jobs may be stored.
func TestNamedSchedulersRefuse(t *testing.T) {
	for _, c := range []struct{ text, reason, stored string }{
		{`@Scheduled(cron = "0 0 9 * * *", zone = TIME_ZONE)`, "zone is not a literal", "0 0 9 * * *"},
		{`@Scheduled(cron = "0 0 9 * * */2", zone = Zones.of("a", 1))`, "zone is not a literal", "0 0 9 * * */2"},
		{`@Scheduled(cron = "0 0 9 * * *", zone = "${app.zone}")`, "zone is not a literal", "0 0 9 * * *"},
		{`@Scheduled(cron = "0 0 9 * * 1" + MORE)`, "cron is not a literal", "0 0 9 * * 1"},
		{`@Scheduled(cron = "${report.cron}")`, "cron is not a literal", ""},
		{`@Scheduled(cron = NIGHTLY)`, "cron is not a literal", ""},
		{`@Scheduled(cron = "0 0 9 * * *", initialDelay = 5)`, "does not accept initialDelay", "0 0 9 * * *"},
		{`@Scheduled(cron = "0 0 9 * * *") @Scheduled(cron = "0 0 17 * * *")`, "write one annotation", "0 0 9 * * *"},
		{`CRON_TZ=Asia/Tokyo @Scheduled(cron = "0 0 9 * * *", zone = "Europe/Berlin")`, "given twice", "CRON_TZ=Asia/Tokyo 0 0 9 * * *"},
		{`@Scheduled(cron = "0 9 * * *")`, "Spring has six fields", "0 9 * * *"},
		{`@Scheduled(cron = "0 9 * * * 2027")`, "Spring has six fields", "0 9 * * * 2027"},
		{`@Scheduled(cron = "0 0 22-2 * * *")`, `Spring does not accept "22-2"`, "0 0 22-2 * * *"},
		{`@Scheduled(cron = "0 H 9 * * *")`, `Spring does not accept "H"`, "0 H 9 * * *"},
		{"cron('0 0 9 * * *')", "Jenkins has 5", "0 0 9 * * *"},
		{"cron('5/15 * * * *')", `Jenkins does not accept "5/15"`, "5/15 * * * *"},
		{"cron('0 4 1 * MON')", `Jenkins does not accept "MON"`, "0 4 1 * MON"},
		{"cron('0 22-2 * * *')", `Jenkins does not accept "22-2"`, "0 22-2 * * *"},
		{"cron(0 9 1 * MON *)", "exactly one of the two day fields", "0 9 1 * MON"},
		{"cron(0 9 ? * 0-4 *)", `EventBridge does not accept "0-4"`, "0 9 * * 0-WED"},
		{"rate(90 seconds)", `write "@every 1m30s"`, "@every 1m30s"},
		{"CRON_TZ=Europe/Berlin at(2027-03-28T02:30:00)", "skips 2027-03-28T02:30:00", "@at 2027-03-28T01:30:00Z"},
		{"OnCalendar=0 9 * * *", "systemd", "0 9 * * *"},
		{"OnCalendar=Fri..Mon", `systemd does not accept "FRI..MON"`, "0 0 * * FRI-MON"},
		{"OnCalendar=whenever", "systemd", ""},
	} {
		b := CronBuilder(c.text)
		if _, err := b.Compile(); err == nil || !strings.Contains(err.Error(), c.reason) {
			t.Errorf("%s: got %v, want %q", c.text, err, c.reason)
		}
		if err := b.CheckAsStored(); (err == nil) != (c.stored != "") || err == nil && b.String() != c.stored {
			t.Errorf("%s: is stored as %s, %v, want %q", c.text, b, err, c.stored)
		}
		if _, err := b.Review(); err == nil && c.stored != "" {
			t.Errorf("%s: passes the review", c.text)
		}
	}
}

// TestAsSystemd compares the nights on which the clock changes with systemd itself.
func TestAsSystemd(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	events := []string{"Mon-Fri 09:00", "Sat,Sun *-*-25..31 12:00:30", "*-*~07/2", "Sun *-*-1/2 23:00", "weekly", "*-*-* 01,03:15"}
	for _, after := range []string{"2027-03-27T23:50:00Z", "2027-10-30T23:50:00Z"} {
		for _, event := range events {
			event += " Europe/Berlin"
			cmd := exec.CommandContext(t.Context(), "systemd-analyze", "calendar", "--iterations=4", "--base-time="+strings.NewReplacer("T", " ", "Z", " UTC").Replace(after), event)
			cmd.Env = []string{"TZ=UTC"}
			out, err := cmd.Output()
			if err != nil {
				t.Fatalf("%s: %v", event, err)
			}
			var want []string
			for _, m := range regexp.MustCompile(`(?:elapse|#\d): \w+ (\S+) (\S+) UTC`).FindAllStringSubmatch(string(out), -1) {
				want = append(want, m[1]+"T"+m[2]+"Z")
			}
			if got := dueTimes(t, CronBuilder(systemdKey+event), after, 4); !slices.Equal(got, want) {
				t.Errorf("%s after %s:\n got %v\nwant %v", event, after, got, want)
			}
		}
		events = append(events, "*:30")
	}
}

func TestRefusalsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"*-*-* 09:00:00.5":             "systemd",
		"27-01-05 10:00":               "systemd",
		"*-*~1,3":                      "systemd",
		"Mon..Fri 25:00":               "systemd",
		"Mon..Fry 09:00":               "systemd",
		"*-*-* 09:00 CEST":             "systemd",
		"@1800000000":                  "systemd",
		`"schedule": "0 5 * * *"`:      `leave out the key "schedule":, and write "0 5 * * *"`,
		`{"cron": "@daily; gap=skip"}`: `leave out the key "cron":, and write "@daily; gap=skip"`,
		`  schedule = '0 5 * * *',`:    `leave out the key schedule =, and write "0 5 * * *"`,
		`BACKUP_CRON=0 5 * * *`:        `leave out the key BACKUP_CRON=, and write "0 5 * * *"`,
		`"0 5 * * *",`:                 `leave out the comma behind it, and write "0 5 * * *"`,
		"FREQ=DAILY":                   `(RRULE), which Chronos does not read (in "FREQ=DAILY"); write "0 0 * * *"`,
		"RRULE:FREQ=WEEKLY;INTERVAL=2;BYDAY=TU,TH;BYHOUR=9":             `write "0 9 * * TUE,THU; every=2 weeks from 2027-01-04"`,
		"FREQ=MONTHLY;BYDAY=-1FR":                                       `write "0 0 * * FRIL"`,
		"FREQ=MONTHLY;BYMONTHDAY=-1":                                    `write "0 0 L * *"`,
		"freq=minutely;interval=15":                                     `write "@every 15m0s`,
		"DTSTART;TZID=Europe/Berlin:20270309T083000\nRRULE:FREQ=YEARLY": `write "CRON_TZ=Europe/Berlin 30 8 9 3 *"`,
		"FREQ=MONTHLY;BYDAY=MO,TU;BYSETPOS=1":                           "write a cron expression",
		"FREQ=YEARLY;BYDAY=2MO":                                         "write a cron expression",
		"every 2 weeks":                                                 `write "0 0 * * MON; every=2 weeks from 2027-01-04"`,
		"every 3 days at 9":                                             `write "0 9 * * *; every=3 days from 2027-01-04"`,
		"every other Tuesday at 6pm":                                    `write "0 18 * * TUE; every=2 weeks from 2027-01-04"`,
		"fortnightly":                                                   `every=2 weeks`,
		"every week":                                                    `write "0 0 * * MON"`,
		"CRON_TZ=europe/berlin 0 9 * * *":                               "write Europe/Berlin",
		"09:00 AMERICA/PORT-AU-PRINCE":                                  "write America/Port-au-Prince",
		`@Scheduled(cron = "0 0 9 * * *", zone = "etc/utc")`:            "write Etc/UTC",
	} {
		if _, err := CronBuilder(text).Compile(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

// Misspelled reads no list, and still knows how each zone is written.
func TestSpellingOfZones(t *testing.T) {
	for name := range zones(t) {
		if problem := civil.Misspelled(name); problem != nil {
			t.Errorf("%s: %v", name, problem)
		}
		if problem := civil.Misspelled(strings.ToLower(name)); problem == nil || problem.Hint != "write "+name {
			t.Errorf("%s in lower case: %v", name, problem)
		}
	}
}
