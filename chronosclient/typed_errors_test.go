package chronosclient

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestErrorsQuoteNoPayload(t *testing.T) {
	_, ofEncoding := marshalPayload(struct{ N json.Number }{"x4711"})
	_, ofNumber := typedSchedule[map[string]int8](GroupSchedule[[]byte]{Payload: []byte(`{"4711":4711}`)}, nil)
	_, ofTime := typedSchedule[time.Time](GroupSchedule[[]byte]{Payload: []byte(`"4711"`)}, nil)
	for want, err := range map[string]error{"json.Number": ofEncoding, "type int8": ofNumber, "type time.Time": ofTime} {
		if err == nil || strings.Contains(err.Error(), "4711") || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want the type %s and no value", err, want)
		}
	}
}
