package jobfile_test

import (
	"strings"
	"testing"

	"github.com/chronos-go/chronos/jobfile"
)

func TestNoErrorEchoesLongInput(t *testing.T) {
	for _, file := range []string{`{"LONG": 1}`, `{"jobs": [{"id": "LONG", "LONG": 1}]}`, `{"jobs": [{"id": "a", "timeout": "LONG", "labels": {"LONG": 1}}]}`} {
		_, err := jobfile.Parse(strings.NewReader(strings.ReplaceAll(file, "LONG", strings.Repeat("x", 100<<10))))
		if err == nil || len(err.Error()) > 8<<10 {
			t.Errorf("%s: got %.200v", file, err)
		}
	}
}
