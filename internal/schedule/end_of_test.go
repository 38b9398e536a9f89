package schedule

import "testing"

func TestEndOfAgreesWithTheCompiledSchedule(t *testing.T) {
	for _, text := range []string{
		"@daily", "@daily; until=2030-01-01T05:00:00Z", "CRON_TZ=Asia/Tokyo @daily; until=2030-01-01", "@every 1h; until=2030-01-01",
		"@daily; until=2030-01-01 | @hourly", "@daily; until=2031-01-01 | @hourly; until=2030-01-01",
	} {
		compiled, err := CronBuilder(text).Compile()
		if err != nil {
			t.Fatal(err)
		}
		if got := EndOf(text); got != compiled.End() {
			t.Errorf("%s: got %d, want %d", text, got, compiled.End())
		}
	}
}
