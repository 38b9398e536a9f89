package jobfile_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
)

func crontab(t *testing.T, text string, o jobfile.CrontabOptions) ([]chronos.Job, []jobfile.Note) {
	t.Helper()
	if o.Zone == nil {
		o.Zone = berlin(t)
	}
	jobs, notes, err := jobfile.ParseCrontab(strings.NewReader(text), o)
	if err != nil {
		t.Fatal(err)
	}
	return jobs, notes
}

func berlin(t *testing.T) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

func command(t *testing.T, j chronos.Job) (c jobfile.Command) {
	t.Helper()
	if err := json.Unmarshal(j.Payload, &c); err != nil {
		t.Fatalf("%s: %v: %s", j.ID, err, j.Payload)
	}
	return c
}

func TestCrontab(t *testing.T) {
	jobs, notes := crontab(t, `
# a comment
PATH=/usr/local/bin:/usr/bin
MAILTO = "ops@example.com"
  30 2 * * *	/usr/local/bin/backup --full
CRON_TZ=America/New_York
NAME = " quoted "
0 9 * * mon-fri  report | mail -s "done" a=b
@daily           date +\%F
*/5 0-6,22 1,15 jan * feed%line one%line two\%
-@HOURLY         quiet
`, jobfile.CrontabOptions{Job: chronos.Job{Timeout: time.Hour, Labels: map[string]string{"from": "cron"}}})
	var got []string
	for _, j := range jobs {
		c := command(t, j)
		got = append(got, fmt.Sprintf("%s: %s: %s %q %q %v", j.ID, j.Handler, j.Schedule, c.Command, c.Stdin, len(c.Env)))
		if j.Timeout != time.Hour || j.Labels["from"] != "cron" || c.Env["PATH"] != "/usr/local/bin:/usr/bin" {
			t.Errorf("%+v", j)
		}
	}
	want := []string{ // IDs are frozen: others would be other jobs
		`backup-full-f3e91709: shell: CRON_TZ=Europe/Berlin 30 2 * * * "/usr/local/bin/backup --full" "" 1`,
		`report-mail-s-done-a-b-ec8092e1: shell: CRON_TZ=America/New_York 0 9 * * mon-fri "report | mail -s \"done\" a=b" "" 2`,
		`date-F-2c30f6cf: shell: CRON_TZ=America/New_York @daily "date +%F" "" 2`,
		`feed-ee8bb4c1: shell: CRON_TZ=America/New_York */5 0-6,22 1,15 jan * "feed" "line one\nline two%\n" 2`,
		`quiet-ae3eaf7a: shell: CRON_TZ=America/New_York @hourly "quiet" "" 2`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
	if c := command(t, jobs[1]); c.Env["NAME"] != " quoted " {
		t.Errorf("%v", c.Env)
	}
	var lines []int
	for _, n := range notes {
		lines = append(lines, n.Line)
	}
	if !slices.Equal(lines, []int{4, 5, 6, 7, 10, 11, 11}) || !strings.HasPrefix(notes[0].String(), "line 4: MAILTO is not carried over: ") {
		t.Errorf("%v", notes)
	}
}

// Cron ends the last line of the input, if it has one that is not ended.
func TestCrontabInput(t *testing.T) {
	for line, want := range map[string]string{"x": "", "x%": "", "x%a": "a\n", "x%a%": "a\n", "x%a%%": "a\n\n", "x%%": "\n", "x%%a": "\na\n"} {
		jobs, _ := crontab(t, "* * * * * "+line+"\n", jobfile.CrontabOptions{})
		if c := command(t, jobs[0]); c.Command != "x" || c.Stdin != want {
			t.Errorf("%s: %q", line, c)
		}
	}
}

func TestCrontabOfTheSystem(t *testing.T) {
	jobs, _ := crontab(t, "17 *\t* * *\troot    cd / && run-parts --report /etc/cron.hourly\n@weekly www-data tidy\n", jobfile.CrontabOptions{System: true, Prefix: "etc/", Zone: time.UTC})
	if len(jobs) != 2 || !strings.HasPrefix(jobs[0].ID, "etc/cd-run-parts-report-etc-cron-hourly-") || jobs[0].Schedule.String() != "17 * * * *" {
		t.Fatalf("%+v", jobs)
	}
	want := jobfile.Command{Command: "cd / && run-parts --report /etc/cron.hourly", User: "root"}
	if c := command(t, jobs[0]); !reflect.DeepEqual(c, want) {
		t.Errorf("%+v", c)
	}
}

func TestCrontabHandlers(t *testing.T) {
	jobs, notes := crontab(t, "A=1\n5 4 * * * root clean-up\n", jobfile.CrontabOptions{System: true, CommandIsHandler: true})
	if jobs[0].Handler != "clean-up" || jobs[0].Payload != nil || len(notes) != 2 {
		t.Errorf("%+v, %v", jobs, notes)
	}
	jobs, _ = crontab(t, "5 4 * * * clean-up\n", jobfile.CrontabOptions{Handler: "run"})
	if jobs[0].Handler != "run" {
		t.Errorf("%+v", jobs)
	}
}

// The same jobs come of a crontab that was only put in another form; a changed
// schedule leaves the ID as it is.
func TestCrontabIDs(t *testing.T) {
	ids := func(text string) []string {
		jobs, _ := crontab(t, text, jobfile.CrontabOptions{})
		var out []string
		for _, j := range jobs {
			out = append(out, j.ID)
		}
		slices.Sort(out)
		return out
	}
	a := ids("1 2 * * * one\n2 3 * * * two x\n3 4 * * * two x\n")
	for _, other := range []string{
		"# said\n\n  3   4 *\t* *   two x  \r\n2 3 * * * two x\n\t1 2 * * *\tone\n",
		"X=y\n1 2 * * * one\n2 3 * * * two x\n3 4 * * * two x",
		"59 23 * * * one\n2 3 * * * two x\n3 4 * * * two x",
	} {
		if b := ids(other); !slices.Equal(a, b) {
			t.Errorf("%q\n\tgives %q\n\tand not %q", other, b, a)
		}
	}
	if b := ids("1 2 * * * one --more\n2 3 * * * two x\n3 4 * * * two x"); slices.Equal(a, b) {
		t.Error("another command is the same job")
	}
	if name := ids("* * * * * ./$$$\n")[0]; !strings.HasPrefix(name, "job-") {
		t.Errorf("named %s", name)
	}
	if long := ids("* * * * * x " + strings.Repeat("long-", 1000))[0]; len(long) > 60 {
		t.Errorf("named %s", long)
	}
}

func TestCrontabProblems(t *testing.T) {
	for _, tc := range []struct {
		text, want string
		o          jobfile.CrontabOptions
	}{
		{"* * * * *", "line 1: has no command", jobfile.CrontabOptions{}},
		{"* * * * * root", "line 1: has no command behind the user", jobfile.CrontabOptions{System: true}},
		{"* * * *", "line 1: has four time fields", jobfile.CrontabOptions{}},
		{"hello", "line 1: is neither NAME=value", jobfile.CrontabOptions{}},
		{"* * * * * a\n61 * * * * b", "line 2: ", jobfile.CrontabOptions{}},
		{"@every_minute x", "line 1: \"@every_minute\" is not a word that a crontab has", jobfile.CrontabOptions{}},
		{"0~59 * * * * x", "line 1: has a random value (~); use H", jobfile.CrontabOptions{}},
		{"CRON_TZ=Mars/Olympus\n* * * * * x", "line 1: CRON_TZ=\"Mars/Olympus\" is not a time zone", jobfile.CrontabOptions{}},
		{"CRON_TZ=Local\n* * * * * x", "line 1: CRON_TZ=\"Local\"", jobfile.CrontabOptions{}},
		{"* * * * * x\n\n*  *  *  *  *  x", "line 3: is the same as line 1; cron would start it twice at once", jobfile.CrontabOptions{}},
		{"* * * * * x%in", "line 1: has standard input behind a %", jobfile.CrontabOptions{CommandIsHandler: true}},
		{"* * * * * " + strings.Repeat("x", 200), "line 1: the command has 200 bytes", jobfile.CrontabOptions{CommandIsHandler: true}},
		{"* * * * * x\n\x7fELF\x01", "line 2: has a control character", jobfile.CrontabOptions{}},
		{"* * * * * x\n\xff", "line 2: is not UTF-8", jobfile.CrontabOptions{}},
	} {
		tc.o.Zone = berlin(t)
		jobs, _, err := jobfile.ParseCrontab(strings.NewReader(tc.text), tc.o)
		var bad *jobfile.Error
		if jobs != nil || !errors.As(err, &bad) || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%.60q: %v\nand not\n%s", tc.text, err, tc.want)
		}
	}
	for _, o := range []jobfile.CrontabOptions{
		{}, {Zone: time.UTC, Handler: "x", CommandIsHandler: true}, {Zone: time.UTC, Job: chronos.Job{ID: "x"}},
	} {
		if _, _, err := jobfile.ParseCrontab(strings.NewReader(""), o); !errors.Is(err, chronos.ErrInvalid) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// TestCrontabsAsSaved reads crontabs of other crons, and as people and their computers save
// them.
func TestCrontabsAsSaved(t *testing.T) {
	for _, c := range []struct {
		name, text string
		system     bool
		want       string // schedule and command of each job, or the problem
		notes      string // parts of the notes, in order
	}{
		{"old Macs", "# nightly\r30 2 * * * backup\r0 9 * * 1-5 report\r", false, "30 2 * * * backup; 0 9 * * 1-5 report", ""},
		{"Windows, with a byte-order mark", "\ufeff30 2 * * * backup\r\n", false, "30 2 * * * backup", ""},
		{"UTF-16", "\xff\xfe3\x000\x00 \x002\x00 \x00*\x00 \x00*\x00 \x00*\x00 \x00x\x00\n\x00", false, "30 2 * * * x", ""},
		{"a comment in Latin-1", "# t\xe4glich\n30 2 * * * backup\n", false, "30 2 * * * backup", ""},
		{"a command in Latin-1", "30 2 * * * t\xe4glich\n", false, "line 1: is not UTF-8; save the crontab as UTF-8", ""},
		{"flags of OpenBSD", "0 * * * * -n /usr/bin/newsyslog\n30 1 * * * -s -q /bin/sh /etc/daily\n", false,
			"0 * * * * /usr/bin/newsyslog; 30 1 * * * /bin/sh /etc/daily", "line 1: the flag -n|line 2: the flag -s|line 2: the flag -q"},
		{"a percent sign", "0 2 * * * pg_dump > $(date +%Y).sql\n", false, "0 2 * * * pg_dump > $(date +", "line 1: what follows the first %"},
		{"steps that are too long", "*/90 * * * * poll\n0 8-17/30,20 */45 * * x\n", false, "0 * * * * poll; 0 8,20 1 * * x", "every 90 minutes was meant, write @every 90m|line 2: cron runs 8-17/30|line 2: cron runs */45"},
		{"@reboot", "*/5 * * * * root echo a\n@reboot root /usr/local/bin/serve\n", true, "*/5 * * * * echo a", "line 2: @reboot is not imported"},
		{"a subshell", "0 3 * * * ( cd /srv && ./backup )\n", false, "0 3 * * * ( cd /srv && ./backup )", ""},
		{"a command called mon-fri", "0 3 * * * mon-fri\n", false, "0 3 * * * mon-fri", "stands behind the time fields"},
		{"a user called jan", "0 5 * * * jan backup\n", true, "0 5 * * * backup", ""},
		{"a program called w", "0 5 * * * w\n", false, "0 5 * * * w", ""},
		{"H, W and L", "H(0-29) 5 15W * * x\n0 5 * JUL FRIL y\n", false, "H(0-29) 5 15W * * x; 0 5 * JUL FRIL y", "line 1: Debian's cron, cronie and BusyBox do not know H(0-29)|line 2: "},
		{"a long step next to a weekday", "0 5 */40 * MON x\n", false, "0 5 */31 * MON x", "cron runs */40"},
		{"flags in one word", "0 5 * * * -ns x\n", false, "0 5 * * * x", "the flag -n|the flag -s"},
		{"joined files", "\ufeff0 5 * * * x\n\ufeff0 6 * * * y\n", false, "0 5 * * * x; 0 6 * * * y", ""},
		{"the system's crontab as a user's", "0 5 * * * root x\n", false, "0 5 * * * root x", "System: true"},
		{"a program as the user", "0 5 * * * php x\n", true, "0 5 * * * x", "System: false"},
		{"a script as the user", "0 5 * * * backup.sh all\n", true, `line 1: names the user "backup.sh"`, ""},
		{"a name written out", "0 5 * * monday x\n", false, `line 1: day-of-week: "monday"`, ""},
		{"a no-break space", "0\u00a05 * * * x\n", false, "line 1: has the character U+00A0", ""},
		{"a blank in a list", "0, 30 5 * * * x\n", false, "line 1: has a blank next to the comma", ""},
		{"names in a sixth field", "0 0 5 * * mon-fri x\n", false, "line 1: has six time fields", ""},
		{"a large variable for many commands", "A=" + strings.Repeat("a", 1<<20) + strings.Repeat("\n0 5 * * * x", 200), false, "line 129: gives its commands more than 128 MiB", ""},
		{"six fields", "*/10 * * * * * /usr/bin/poll\n", false, "line 1: has six time fields", ""},
		{"seven fields", "0 */10 * * * ? 2026 /usr/bin/poll\n", false, "line 1: has seven time fields", ""},
		{"four fields", "0 5 * * /usr/bin/x\n", false, "line 1: has four time fields", ""},
		{"a user's crontab as the system's", "30 2 * * * /usr/local/bin/backup --full\n", true, "line 1: names the user \"/usr/local/bin/backup\", which is not a name; is this the crontab of one user (System: false)?", ""},
		{"a continued line", "09,39 * * * * root a && \\\n  ( b; sleep 9; )\n", true, "line 1: ends in a backslash", ""},
	} {
		jobs, notes, err := jobfile.ParseCrontab(strings.NewReader(c.text), jobfile.CrontabOptions{Zone: time.UTC, System: c.system})
		var got []string
		for _, j := range jobs {
			got = append(got, j.Schedule.String()+" "+command(t, j).Command)
		}
		text := strings.Join(got, "; ")
		if bad := (*jobfile.Error)(nil); errors.As(err, &bad) && len(bad.Problems) == 1 {
			text = bad.Problems[0].String()
		}
		if err == nil && text != c.want || err != nil && !strings.HasPrefix(text, c.want) {
			t.Errorf("%s: got %s, %v, want %s", c.name, text, err, c.want)
		}
		rest := fmt.Sprint(notes)
		for part := range strings.SplitSeq(c.notes, "|") {
			_, after, found := strings.Cut(rest, part)
			if !found {
				t.Errorf("%s: got notes %v, want %s", c.name, notes, c.notes)
			}
			rest = after
		}
		if c.notes == "" && len(notes) > 0 {
			t.Errorf("%s: got notes %v", c.name, notes)
		}
	}
}

// A file that is something else shows ten problems, and a large one its limit.
func TestCrontabLimits(t *testing.T) {
	_, _, err := jobfile.ParseCrontab(strings.NewReader(strings.Repeat("Tue Jun 2 04:08:01 UTC 2026 Hello\n", 200_000)), jobfile.CrontabOptions{Zone: time.UTC})
	var bad *jobfile.Error
	if !errors.As(err, &bad) || len(bad.Problems) != jobfile.MaxProblems || len(err.Error()) > 2_000 || !strings.HasSuffix(err.Error(), "and at least 990 others") {
		t.Errorf("a log file gives %.300v", err)
	}
	var large strings.Builder
	for i := range 100_001 {
		fmt.Fprintf(&large, "%d %d * * * run %d\n", i%60, i/60%24, i)
	}
	if _, _, err := jobfile.ParseCrontab(strings.NewReader(large.String()), jobfile.CrontabOptions{Zone: time.UTC}); err == nil || !strings.Contains(err.Error(), "line 100001: runs more than 100000 commands") {
		t.Errorf("%.300v", err)
	}
}

// What is imported can be put, is the owner's from then on, and follows the crontab.
func TestCrontabReconcile(t *testing.T) {
	bubble(t, func(r *rig) {
		for text, want := range map[string]string{
			"0 3 * * * backup\n@daily report\n": "2 to add, 0 to change, 0 to remove, 0 unchanged",
		} {
			jobs, _ := crontab(t, text, jobfile.CrontabOptions{})
			if p := r.declare("crontab", jobfile.ReconcileOptions{}, jobs...); !strings.HasSuffix(p.String(), want) {
				t.Error(p)
			}
		}
		jobs, _ := crontab(t, "# later\n0 4 * * * backup\n", jobfile.CrontabOptions{})
		if p := r.declare("crontab", jobfile.ReconcileOptions{}, jobs...); !strings.HasPrefix(p.String(), "~ backup-") || p.Count(jobfile.Remove) != 1 {
			t.Error(p)
		}
	})
}

// Whatever a crontab holds, it gives jobs with IDs of their own that can be written to a
// job file and read again, or an error that names a line.
func FuzzParseCrontab(f *testing.F) {
	for _, seed := range []string{
		"0 0 /40 * */8 cmd", // a step without a range, and too large for its field
		"", "# c\nA=b\n* * * * * x\n", "CRON_TZ=Europe/Berlin\n1-5/2 0 1,2 jan sun a%b\\%c\n", "@reboot x\n@daily y", "-0 0 * * * root z", "\"A\" = ' b '\n",
	} {
		f.Add(seed, false, false)
		f.Add(seed, true, true)
	}
	f.Fuzz(func(t *testing.T, text string, system, handlers bool) {
		o := jobfile.CrontabOptions{Zone: time.UTC, System: system, CommandIsHandler: handlers}
		jobs, notes, err := jobfile.ParseCrontab(strings.NewReader(text), o)
		lines := strings.Count(text, "\n") + strings.Count(text, "\r") + 1 // each of them can end a line
		for _, n := range notes {
			if n.Line < 1 || n.Line > lines || n.Text == "" {
				t.Fatalf("%v", n)
			}
		}
		if err != nil {
			var bad *jobfile.Error
			if jobs != nil || !errors.As(err, &bad) || len(bad.Problems) == 0 || bad.Problems[0].Line < 1 || bad.Problems[0].Line > lines {
				t.Fatalf("%v, %v", jobs, err)
			}
			return
		}
		first := write(t, jobs, jobfile.WriteOptions{})
		again, err := jobfile.Parse(strings.NewReader(string(first)))
		if err != nil {
			t.Fatalf("%v\n%s", err, first)
		}
		for i, j := range again {
			if j.ID != jobs[i].ID || string(j.Payload) != string(jobs[i].Payload) || j.Schedule.Err() != nil {
				t.Fatalf("%+v\n%+v", j, jobs[i])
			}
		}
	})
}

// Another ID would be another job, so a long name is always cut at the same place.
func TestCrontabIDOfALongCommand(t *testing.T) {
	const line, want = "0 0 * * * rsync -a /var/lib/postgresql/data /backups now\n", "rsync-a-var-lib-postgresql-data-backups-n-"
	jobs, _, err := jobfile.ParseCrontab(strings.NewReader(line), jobfile.CrontabOptions{Zone: time.UTC})
	if err != nil || len(jobs) != 1 || !strings.Contains(jobs[0].ID, want) {
		t.Errorf("%v, %v; want an ID with %q", jobs, err, want)
	}
}

func TestCrontabLinesThatDifferInVariables(t *testing.T) {
	ids := func(text string) map[string]string { // by database
		jobs, _ := crontab(t, text, jobfile.CrontabOptions{})
		out := map[string]string{}
		for _, j := range jobs {
			out[command(t, j).Env["DB"]] = j.ID
		}
		return out
	}
	a := ids("DB=shop\n0 1 * * * dump.sh\nDB=blog\n0 1 * * * dump.sh\n")
	b := ids("PATH=/bin\nDB=wiki\n0 1 * * * dump.sh\nDB=blog\n0 1 * * * dump.sh\nDB=shop\n0 1 * * * dump.sh\n")
	if len(a) != 2 || a["shop"] == a["blog"] || a["shop"] != b["shop"] || a["blog"] != b["blog"] {
		t.Errorf("%v, and with a further line %v", a, b)
	}
	if _, _, err := jobfile.ParseCrontab(strings.NewReader("DB=a\n@daily x\nDB=b\n@daily x\nDB=a\n@daily x\n"), jobfile.CrontabOptions{Zone: time.UTC}); err == nil || !strings.Contains(err.Error(), "line 6: is the same as line 2") {
		t.Error(err)
	}
}

func TestCrontabNotes(t *testing.T) {
	for line, want := range map[string]string{
		"0 1 * * * postgres /usr/bin/vacuumdb -a":   "--system",
		"0 1 * * * postgres vacuumdb -a":            "--system",
		"0 1 * * * deploy /home/deploy/backup.sh":   "--system",
		"0 1 * * * anna cd /srv && make":            "--system",
		"* */5 * * * x":                             `write "CRON_TZ=Europe/Berlin 0 */5 * * *"`,
		"0 9 * * mon - fri report":                  `"-" stands behind the time fields`,
		"0 9 * * mon wed report":                    `"wed" stands behind`,
		"0 9 * * mon -fri report":                   `"-fri" stands behind`,
		"0 9 * * mon to friday report":              `"to friday" stands behind`,
		"0 9 * * * */usr/bin/report":                `stands behind`,
		"@daily 09:00 report":                       `"09:00" stands behind`,
		"0 9 * * * Europe/Berlin report":            `stands behind`,
		"5/15 * * * * x":                            "BusyBox takes only 5",
		"0 9 * * fri-sun x":                         "do not run such a range",
		"0 9 */2 * * x":                             "BusyBox counts from 0",
		"0 9 * * 5-7 x":                             "BusyBox knows only 0",
		"0 9 1,15 * */2 x":                          "for BusyBox, either is enough",
		"0 9 1,15 * 0-6 x":                          "BusyBox looks only at the other field",
		"0 9 L * * x":                               "do not know L",
		"30 2 * * * x":                              "BusyBox skips or repeats",
		"@DAILY x":                                  "only in lower case",
		"0 9 * * * curl example.com/#top":           "BusyBox ends it at the #",
		`0 9 * * * date '+\%F'`:                     "leaves the backslash",
		"0 9 * * * x" + strings.Repeat(" y", 500):   "more than 998 bytes",
		"CRON_TZ=Asia/Tokyo":                        "only cronie knows CRON_TZ",
		"A=1\nB=2":                                  "BusyBox passes on only SHELL and PATH",
		"PATH=/bin\n*/5 8-17 * */2 1-5 x # comment": "",
		`0 9 1,15 * mon date +\%F`:                  "",
		"0 9 * * 1-7 nohup /usr/bin/x":              "",
		"0 9 * * 0 mysql -e 'select 1'":             "",
		"@hourly backup /var/data":                  "",
		"0 9 * * * monitor all":                     "",
		"0 9 * * * 7z a backup.7z data":             "",
	} {
		_, notes := crontab(t, line+"\n", jobfile.CrontabOptions{})
		if want == "" && len(notes) > 0 || want != "" && (len(notes) != 1 || !strings.Contains(notes[0].Text, want)) {
			t.Errorf("%.60s: got %v, want %q", line, notes, want)
		}
	}
}
