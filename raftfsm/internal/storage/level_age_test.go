package storage

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// FuzzLevelAge: whatever the file says, the age is one that a clock can go on with.
func FuzzLevelAge(f *testing.F) {
	f.Add([]byte(`{"level":3,"age":3600000000000,"at":"2026-12-18T17:00:00Z"}`))
	f.Add([]byte(`{"level":3,"age":9223372036854775807,"at":"0001-01-01T00:00:00Z"}`))
	f.Add([]byte(`{"age":-9223372036854775808,"at":"9999-01-01T00:00:00Z"}`))
	f.Add([]byte(`{"level":3,"age":`))
	dir := f.TempDir()
	at := time.Date(2026, 12, 18, 17, 30, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(filepath.Join(dir, levelAgeName), text, 0o600); err != nil {
			t.Fatal(err)
		}
		if age := ReadLevelAge(dir).SupportedForAt(at); age < 0 || age > oldestAge+longestStop {
			t.Errorf("%s: %v", text, age)
		}
	})
}
