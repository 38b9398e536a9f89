package findings

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var update = flag.Bool("update", false, "write the files in testdata; read their diff afterwards")

// A report collects findings as an operator reads them.
type report struct{ strings.Builder }

var executionKey = regexp.MustCompile(`:[0-9a-v]{13}-[^ ;]+`)

func (r *report) begin(title string) { fmt.Fprintf(r, "\n# %s\n", title) }

func (r *report) add(found ...chronos.Finding) {
	clock := func(at time.Time) string {
		minutes := int(at.Sub(rig.Epoch).Minutes())
		return fmt.Sprintf("%02d:%02d", minutes/60, minutes%60)
	}
	if len(found) == 0 {
		fmt.Fprintln(r, clock(time.Now()), "all is well")
	}
	for _, f := range found {
		fmt.Fprintf(r, "%s %s %s since %s: %s\n\t%s\n", clock(time.Now()), f.Severity, f.Code, clock(f.Since), f.Text, executionKey.ReplaceAllString(f.Repair, ":ID"))
	}
}

var amount = regexp.MustCompile(`[0-9][0-9.]*( m?s\b)?`)

// addWords leaves out the numbers, which vary if a look coincides with a run.
func (r *report) addWords(f chronos.Finding) {
	fmt.Fprintf(r, "%s\n\t%s\n", amount.ReplaceAllString(f.Text, "N"), executionKey.ReplaceAllString(f.Repair, ":ID"))
}

// compare checks each section of the report against a file in testdata.
func (r *report) compare(t *testing.T, name string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(r.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	wanted := strings.ReplaceAll(string(stored), "\r", "") + "\n# "
	for section := range strings.SplitSeq(r.String(), "\n# ") {
		if !strings.Contains(wanted, section+"\n# ") {
			t.Errorf("%s differs from:\n%s", path, section)
		}
	}
}
