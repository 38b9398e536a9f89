package schedule

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLikelyMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"* */5 * * *":                   "0 */5 * * *",
		"* 3 * * MON":                   "0 3 * * MON",
		"* 0,12 * * *":                  "0 0,12 * * *",
		"* */5 * * * *":                 "0 */5 * * * *",
		"0 * 0/2 * * ? 2027":            "0 0 0/2 * * ? 2027",
		"* * 1 * *":                     "0 0 1 * *",
		"0 * */2 * *":                   "0 0 */2 * *",
		"0 0 * */3 *":                   "0 0 1 */3 *",
		"*/45 * * * *":                  "@every 45m",
		"0 0 8 1-7 * SAT":               "0 0 8 1-7 * SAT; days=and",
		"0 8 8,9,10,11,12,13,14 * 1":    "0 8 8,9,10,11,12,13,14 * 1; days=and",
		"CRON_TZ=Asia/Tokyo 0 0 13 * 5": "CRON_TZ=Asia/Tokyo 0 0 13 * 5; days=and",
		"H 4 1,15 * 1-5":                "H 4 1,15 * 1-5; days=and",
		"0 9 * * *; every=3 months from 2027-01-15":              "0 9 15 * *; every=3 months from 2027-01-15",
		"0 9 * * *; every=3 months from 2027-01-31":              "0 9 31 * *; short=last; every=3 months from 2027-01-31",
		"@daily; every=2 weeks from 2027-01-05":                  "0 0 * * TUE; every=2 weeks from 2027-01-05",
		"CRON_TZ=Europe/Berlin 0 9 * * MON-FRI | 0 12 * * SAT":   "CRON_TZ=Europe/Berlin 0 12 * * SAT",
		"@every 1h; window=09:00..17:00 | TZ=Asia/Tokyo @weekly": "CRON_TZ=Asia/Tokyo @every 1h0m0s; window=09:00..17:00",
	} {
		if warnings, err := CronBuilder(text).Review(); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], fmt.Sprintf("write %q", want)) {
			t.Errorf("%s: got %q, %v, want the advice %s", text, warnings, err, want)
		}
		if warnings, err := CronBuilder(want).Review(); err != nil || len(warnings) > 0 {
			t.Errorf("the advice %s: %q, %v", want, warnings, err)
		}
	}
	berlin, hourly := mustLoad(t, "Europe/Berlin"), CronBuilder("@every 1h")
	quiet := []Builder{
		hourly.DefaultZone(berlin), hourly.In(time.UTC), UnionBuilder(hourly, CronBuilder("@daily")).In(berlin),
		CronBuilder("@daily").DefaultZone(time.UTC).In(berlin), CronBuilder("CRON_TZ=Europe/Berlin @daily | @weekly").DefaultZone(berlin),
	}
	for _, text := range []string{
		"* * * * *", "* 9-17 * * MON-FRI", "*/10 * 3 * * *", "0 * 1 * *", "0 0 * 3 *", "0 9 * */3 MON", "*/30 * * * *", "0 */5 * * *", "30 4 1,15 * 5",
		"0 8 1-7 * SAT; days=or", "cron('0 4 1-7 * 1')", `@Scheduled(cron = "0 0 9 ? * 2")`, "0 9 * * *; every=3 days from 2027-01-15",
		"0 9 * * *; business-day=1; every=3 months from 2027-01-15", "CRON_TZ=Europe/Berlin @daily | CRON_TZ=UTC @weekly", "CRON_TZ=Europe/Berlin @daily | @every 1h",
	} {
		quiet = append(quiet, CronBuilder(text))
	}
	for _, b := range quiet {
		if warnings, err := b.Review(); err != nil || len(warnings) > 0 {
			t.Errorf("%s: %q, %v", b, warnings, err)
		}
	}
	for _, b := range []Builder{hourly.In(berlin), CronBuilder("CRON_TZ=Asia/Tokyo @daily | @weekly").DefaultZone(berlin), CronBuilder("TZ=UTC @daily").In(berlin)} {
		if warnings, _ := b.Review(); len(warnings) != 1 {
			t.Errorf("%s: %q", b, warnings)
		}
	}
}
