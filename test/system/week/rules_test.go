package week

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"
)

var (
	numberInRules = regexp.MustCompile(`\b(\d+)([smhd]?)\b`)
	unitsOfRules  = map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour}
)

// compress returns alert rules in which each minute lasts as long as given. A number without a unit counts as seconds
// if it is whole minutes. The ten seconds of lag and lateness stay: they measure timers that no campaign compresses.
func compress(rules string, minute time.Duration) string {
	factor := minute.Minutes()
	return numberInRules.ReplaceAllStringFunc(rules, func(text string) string {
		parts := numberInRules.FindStringSubmatch(text)
		n, _ := strconv.Atoi(parts[1])
		if unit, ok := unitsOfRules[parts[2]]; ok {
			return fmt.Sprintf("%.0fms", float64(int64(n)*unit.Milliseconds())*factor)
		}
		if n > 0 && n%60 == 0 {
			return fmt.Sprintf("%.6g", float64(n)*factor)
		}
		return text
	})
}

func TestCompressChangesOnlyDurations(t *testing.T) {
	for rule, want := range map[string]string{
		`for: 5m`:                         `for: 2500ms`,
		`(x > 0)[1h:1m] offset 15m) > 3`:  `(x > 0)[30000ms:500ms] offset 7500ms) > 3`,
		`x[1d] > time() - 3600`:           `x[720000ms] > time() - 30`,
		`age_seconds <= 300`:              `age_seconds <= 2.5`,
		`p99_seconds{le=~"10"} > 0.01`:    `p99_seconds{le=~"10"} > 0.01`,
		`label_replace(x, "$1", "") == 0`: `label_replace(x, "$1", "") == 0`,
	} {
		if got := compress(rule, 500*time.Millisecond); got != want {
			t.Errorf("%s becomes %s, want %s", rule, got, want)
		}
	}
}
