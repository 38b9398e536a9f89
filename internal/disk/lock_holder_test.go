package disk

import (
	"os"
	"strconv"
	"strings"
	"testing"
)

// Two containers have the same process number. Only who has written the lock file itself is
// this process.
func TestHolderOfAnotherContainer(t *testing.T) {
	other := thisHolder()
	other.host, other.process = "web-2", "another"
	for _, c := range []struct {
		name string
		text []byte
		want string
	}{
		{"another container", other.encode(), "process " + strconv.Itoa(os.Getpid()) + ` on host "web-2" since 20`},
		{"an older release", []byte(strconv.Itoa(os.Getpid()) + "\n"), "process " + strconv.Itoa(os.Getpid())},
		{"this process", thisHolder().encode(), "this process since 20"},
		{"nobody yet", nil, "another process"},
	} {
		if got := parseHolder(c.text).String(); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q does not begin with %q", c.name, got, c.want)
		}
	}
}

// FuzzHolder: whatever the file holds, the text stays on one line and is no claim about
// this process.
func FuzzHolder(f *testing.F) {
	f.Add([]byte("1\n"))
	f.Add([]byte("pid 1\nhost a\x1b[2J\nsince 2026-12-18T17:00:00Z\nprocess X\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if said := parseHolder(text).String(); strings.ContainsAny(said, "\n\r\x1b") || strings.HasPrefix(said, "this process") {
			t.Errorf("%q says %q", text, said)
		}
	})
}
