package schedule

import (
	"errors"
	"strings"
	"testing"
)

// TestDialects reads schedules as other schedulers, and the files that people copy from,
// write them.
func TestDialects(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		// Amazon EventBridge: minute first, year last, 1 is Sunday
		{"cron(0/15 * * * ? *)", "0/15 * * * *"},
		{"cron(0 10 * * ? *)", "0 10 * * *"},
		{"cron(0 18 ? * MON-FRI *)", "0 18 * * MON-FRI"},
		{"cron(0 18 ? * 2-6 *)", "0 18 * * MON-FRI"},
		{"cron(0 9 ? * 2#1 *)", "0 9 * * MON#1"},
		{"cron(0 9 ? * 6L 2026-2027)", "0 9 * * FRIL 2026-2027"},
		{"cron(0 9 ? * L *)", "0 9 * * SAT"},
		{"CRON_TZ=Europe/Berlin cron(0 9 L * ? *)", "CRON_TZ=Europe/Berlin 0 9 L * *"},
		{"rate(5 minutes)", "@every 5m0s"},
		{"rate(1 day)", "@every 24h0m0s"},
		{"cron(0 10 1 1 ? */2)", "0 0 10 1 1 * */2"},
		{"CRON_TZ=UTC at(2026-12-20T13:00:00)", "@at 2026-12-20T13:00:00Z"},
		{"CRON_TZ=Europe/Berlin at(2026-12-20T13:00:00)", "@at 2026-12-20T12:00:00Z"},
		// systemd
		{"Mon..Fri *-*-* 09:00", "0 9 * * MON-FRI"},
		{"Mon,Wed 12:30", "30 12 * * MON,WED"},
		{"Monday 04:00:30", "30 0 4 * * MON"},
		{"Mon *-*-1..7 12:00", "0 12 1-7 * MON; days=and"},
		{"*-*-* 04:00:00", "0 4 * * *"},
		{"*-*~01 04:00", "0 4 L * *"},
		{"*-02~03 00:00", "0 0 L-2 2 *"},
		{"Mon *-05~07/1", "0 0 L-6,L-5,L-4,L-3,L-2,L-1,L 5 MON; days=and"},
		{"2027-01-05 10:00", "0 0 10 5 1 * 2027"},
		{"12-24 18:00 Europe/Berlin", "CRON_TZ=Europe/Berlin 0 18 24 12 *"},
		{"*:0/15", "0/15 * * * *"},
		{"8..17:00", "0 8-17 * * *"},
		{"daily", "0 0 * * *"},
		{"weekly", "0 0 * * MON"},
		{"quarterly", "0 0 1 1,4,7,10 *"},
		// Jenkins
		{"TZ=Europe/London\r\nH 3 * * *", "CRON_TZ=Europe/London H 3 * * *"},
		{"cron('H H(0-7) * * *')", "H H(0-7) * * *"},
		// Spring: both day fields have to match
		{`@Scheduled(cron = "0 0 9 * * MON-FRI", zone = "Europe/Berlin")`, "CRON_TZ=Europe/Berlin 0 0 9 * * MON-FRI"},
		{`@Scheduled(cron="0 0 9 13 * FRI")`, "0 0 9 13 * FRI; days=and"},
		// YAML of GitHub Actions and Kubernetes
		{"- cron: '30 5 * * 1,3'  # Monday and Wednesday", "30 5 * * 1,3"},
		{"OnCalendar=Mon..Fri *-*-* 09:00", "0 9 * * MON-FRI"},
		{`schedule: "*/5 * * * *"`, "*/5 * * * *"},
		// a file or a setting
		{"0 5 * * *\r\n", "0 5 * * *"},
		{"\ufeff0 5 * * *\n\n", "0 5 * * *"},
		{"\"0 5 * * *\"", "0 5 * * *"},
		{"@every 2 hours 30 min", "@every 2h30m0s"},
		{"@every 1d", "@every 24h0m0s"},
	} {
		specs, err := Parse(c.text)
		if err != nil {
			t.Errorf("%q: %v", c.text, err)
			continue
		}
		if _, err := Compile(specs...); err != nil || Format(specs) != c.want {
			t.Errorf("%q: got %s, %v, want %s", c.text, Format(specs), err, c.want)
		}
	}
}

// TestErrorsOffer checks that an error offers what was meant, and that this is a schedule.
func TestErrorsOffer(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"0, 30 * * * *", "0,30 * * * *"},
		{"0 9 * * MON, WED", "0 9 * * MON,WED"},
		{"0 9 * * MON ,WED, FRI", "0 9 * * MON,WED,FRI"},
		{"0 12 * * FRI#L", "0 12 * * FRIL"},
		{"0 12 -1 * *", "0 12 L * *"},
		{"0 12 -3 * *", "0 12 L-2 * *"},
		{"0 0 8 LW-2 * ?", "0 0 8 * * ?; business-day=-3"},
		{"0 0 31 2 *", "0 0 L 2 *"},
		{"0 0 31 4,6 *", "0 0 L 4,6 *"},
		{"*/90 * * * *", "@every 1h30m"},
		{"0 */36 * * *", "@every 36h"},
		{"0 24 * * *", "0 0 * * *"},
		{"60 8 * * *", "0 8 * * *"},
		{"0 9-24 * * *", "0 9-23 * * *"},
		{"0 9 * * Monday-Friday", "0 9 * * MON-FRI"},
		{"0 9 1 January *", "0 9 1 JAN *"},
		{"0 5pm * * *", "0 17 * * *"},
		{"0 9 1st * *", "0 9 1 * *"},
		{"0 9 * *", "0 9 * * *"},
		{"*5 * * * *", "*/5 * * * *"},
		{"/5 * * * *", "*/5 * * * *"},
		{"5m", "@every 5m"},
		{"every 5 minutes", "@every 5m"},
		{"0 0 * * *\n0 12 * * *", "0 0 * * * | 0 12 * * *"},
		{"0 18 ? * MON-FRI *", "0 18 * * MON-FRI"},
		{"every hour", "@every 1h"},
		{"at 5pm", "0 17 * * *"},
		{"@daily 09:00", "0 9 * * *"},
		{"@yearly Europe/Berlin", "CRON_TZ=Europe/Berlin @yearly"},
		{"every day at 9", "0 9 * * *"},
		{"every Monday and Friday at 9:30am", "30 9 * * MON,FRI"},
		{"weekdays at noon", "0 12 * * MON-FRI"},
		{"CRON_TZ=Asia/Tokyo 0, 30 9 * * *; except=SUN", "CRON_TZ=Asia/Tokyo 0,30 9 * * *; except=SUN"},
		{"CRON_TZ=Asia/Tokyo 0 18 ? * MON *", "CRON_TZ=Asia/Tokyo 0 18 * * MON"},
		{"0 9 * * Monday#2", "0 9 * * MON#2"},
		{"0 9am * * FRIL", "0 9 * * FRIL"},
		{"0 9 * * L5", "0 9 * * 5L"},
		{"* /5 * * * *", "*/5 * * * *"},
		{"0 /5 * * * *", "0 */5 * * * *"},
		{"0 0 12 -1 * *", "0 0 12 L * *"},
		{"0 9 * * 1 - 5", "0 9 * * 1-5"},
		{"*/5****", "*/5 * * * *"},
		{`*\5 * * * *`, "*/5 * * * *"},
		{"9:05 * * *", "5 9 * * *"},
		{"9 30 * * *", "30 9 * * *"},
		{"0~30 9 * * *", "H(0-30) 9 * * *"},
		{"0 9 * * * # nightly", "0 9 * * *"},
		{"0 9 * * * UTC", "CRON_TZ=UTC 0 9 * * *"},
		{"“0\u00a09 * * MON–FRI”", "0 9 * * MON-FRI"},
		{"0 9，17 * * *", "0 9,17 * * *"},
		{"0 6 */45 * *", "0 6 * * *; every=45 days from 2027-01-01"},
		{"0 6 1 */18 *", "0 6 1 * *; every=18 months from 2027-01-01"},
		{"0 0/90 * * * ?", "@every 1h30m"},
		{"*/90 * * * * *", "@every 1m30s"},
		{"@every 1M", "0 0 1 * *"},
		{"@every 1y", "0 0 1 */12 *"},
		{"every 5 months", "0 0 1 * *; every=5 months from 2027-01-01"},
		{"@quarterly", "0 0 1 1,4,7,10 *"},
		{"@Scheduled(fixedRate = 60_000)", "@every 1m"},
		{"@Scheduled(fixedDelay = 5, timeUnit = TimeUnit.MINUTES)", "@after 5m"},
		{`@Scheduled(fixedDelayString = "PT2H")`, "@after 2h"},
		{"OnUnitActiveSec=15min", "@every 15m"},
		{"OnUnitInactiveSec=30", "@after 30s"},
		{"PT15M", "@every 15m"},
		{"P1DT12H", "@every 36h"},
		{"0 9 * * 1-5 Europe/Berlin", "CRON_TZ=Europe/Berlin 0 9 * * 1-5"},
	} {
		specs, err := Parse(c.text)
		if err == nil {
			_, err = Compile(specs...)
		}
		if err == nil || !strings.Contains(err.Error(), `write "`+c.want+`"`) {
			t.Errorf("%q: got %v, want an offer of %q", c.text, err, c.want)
		}
		mustCompile(t, c.want)
	}
	for _, line := range []string{"00 21 * * * /appli/run.sh", "0 5 * * 1 root /usr/bin/backup", "*/5 * * * * curl -s example.org", "@daily /run.sh", "0 5 * * 1 ./run"} {
		if _, err := Compile(Spec{Expr: line}); err == nil || !strings.Contains(err.Error(), "jobfile.ParseCrontab") {
			t.Errorf("%q: got %v, want that it is a line of a crontab", line, err)
		}
	}
}

// An offer with another meaning is worse than none.
func TestErrorsOfferNoOtherMeaning(t *testing.T) {
	for _, expr := range []string{"0 0 * * MON#6", "0 24 * * FRI", "0 9 * * MON&WED", "0 9 * * SUN%2", "0 25 * * *"} {
		if _, err := Compile(Spec{Expr: expr}); err == nil || strings.Contains(err.Error(), `write "`) {
			t.Errorf("%q: got %v, want an error without an offer", expr, err)
		}
	}
}

func TestTimeWithoutZone(t *testing.T) {
	if _, err := Parse("@at 2027-02-01 09:00"); err == nil || !strings.Contains(err.Error(), "2027-02-01T09:00:00Z if it is in UTC") {
		t.Error(err)
	}
}

func TestNeverDue(t *testing.T) {
	for _, text := range []string{"0 0 31 2 *", "0 0 1 1 * 2030; until=2029-01-01", "0 0 * * MON; except=MON"} {
		specs, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Compile(specs...); !errors.Is(err, ErrNeverDue) {
			t.Errorf("%q: got %v, want ErrNeverDue", text, err)
		}
	}
	if _, err := Compile(Spec{Expr: "61 * * * *"}); errors.Is(err, ErrNeverDue) {
		t.Errorf("a value out of range is ErrNeverDue: %v", err)
	}
}

func TestReview(t *testing.T) {
	for _, c := range []struct{ text, refused, warning string }{
		{"0/15 * * * ? *", `write "0/15 * * * *"`, ""},
		{"0 10 * * ? *", `write "0 10 * * *"`, ""},
		{"0 12 ? * 2-6 *", `write "0 12 * * MON-FRI"`, ""},
		{"0 0 8 ? * 2", "", "TUE here, and MON in Quartz"},
		{"0 8 ? * 2", "", "TUE here, and MON in Quartz"},
		{"0 0 8 ? * 2-6 2026", "", "TUE-SAT here, and MON-FRI in Quartz"},
		{"0 0 8 ? * 6#3", "", "SAT#3 here, and FRI#3 in Quartz"},
		{"0 0 8 ? * MON", "", ""},
		{"0 0 8 ? * */2", "", ""},
		{"0 0 12 1 * ?", "", ""},
		{"0 8 * * 2", "", ""},
		{"*/15 * * * * *", "", ""},
		{"CRON_TZ=America/Los_Angeles @every 24h", "", `write "CRON_TZ=America/Los_Angeles 0 0 * * *"`},
		{"CRON_TZ=Europe/Berlin @every 336h; anchor=2026-11-23T06:00:00Z", "", "every=14 days"},
		{"CRON_TZ=Europe/Berlin @every 6h", "", `write "CRON_TZ=Europe/Berlin 0 */6 * * *"`},
		{"CRON_TZ=Europe/Berlin @every 24h; except=SAT", "", ""},
		{"@every 24h", "", ""},
	} {
		warnings, err := CronBuilder(c.text).Review()
		if c.refused == "" && err != nil || c.refused != "" && (err == nil || !strings.Contains(err.Error(), c.refused) || !strings.Contains(err.Error(), "EventBridge")) {
			t.Errorf("%q: got %v, want %q", c.text, err, c.refused)
		}
		if text := strings.Join(warnings, "\n"); c.warning == "" && text != "" || !strings.Contains(text, c.warning) {
			t.Errorf("%q: got warnings %q, want %q", c.text, text, c.warning)
		}
	}
}
