package findings

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestStartTimesOfAMonthStayFewAndClose(t *testing.T) {
	const tokens = 30 * 24 * 360
	timeOfToken := func(token uint64) int64 { return int64(token) * int64(10*time.Second) }
	var s startTimes
	for token := range uint64(tokens) {
		s.note(token, timeOfToken(token))
	}
	if len(s.marks) > marksMax {
		t.Errorf("there are %d marks", len(s.marks))
	}
	for token := range uint64(tokens) {
		late := s.of(&store.Execution{Token: token, Origin: store.Origin_ORIGIN_TRIGGER}) - timeOfToken(token)
		if late < 0 || late > timeOfToken(tokens-token)/(markPrecision-1) {
			t.Fatalf("token %d is dated %v late", token, time.Duration(late))
		}
	}
}
