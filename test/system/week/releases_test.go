//go:build week

package week

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const repository = "../../.."

// edit replaces a text that a file of the shop has exactly once.
type edit struct{ file, old, new string }

// The changes from one release to the next.
var (
	// Release 2 renames the drip and the field in the payload of an order, and forgets the work that waits.
	careless = []edit{
		{"shop.go", `= "drip"`, `= "onboarding"`},
		{"orders.go", "`json:\"order\"`", "`json:\"order_id\"`"},
	}
	// Release 3 follows docs/deploying.md and docs/handlers.md#payloads: it keeps the old job, and reads both payloads.
	mended = []edit{
		{"shop.go", "chronos.Define(s, job(jobDrip), p.drip)", `chronos.Define(s, job(jobDrip), p.drip); chronos.Define(s, job("drip"), p.drip)`},
		{"orders.go", `"errors"`, `"encoding/json"; "errors"`},
		{"orders.go", "// newOrder is", `func (r *orderRef) UnmarshalJSON(text []byte) error {
			var both struct{ Order, Order_ID int64 }
			err := json.Unmarshal(text, &both)
			r.Order = max(both.Order, both.Order_ID)
			return err
		}
		// newOrder is`},
	}
	// Release 4 starts well. With its first order, a goroutine of its own ends the process, where Chronos cannot recover it.
	crashing = []edit{
		{"orders.go", "func (p *shop) ship(ctx context.Context, order int64) error {", `func (p *shop) ship(ctx context.Context, order int64) error {
			go func() { var tracking map[int64]bool; tracking[order] = true }()`},
	}
)

// compressed is in every release. The age of the metrics shrinks like the durations of the rules.
func compressed() []edit {
	return []edit{{"worker.go", "chronosprom.Options{}", fmt.Sprintf("chronosprom.Options{Refresh: %d}", *minute/4)}}
}

// programs are the paths of what a week runs.
type programs struct {
	command                           string
	first, careless, mended, crashing string // releases of the shop
}

func buildPrograms(t *testing.T) programs {
	dir := t.TempDir()
	first := compressed()
	return programs{
		command:  build(t, "cmd/chronos", filepath.Join(dir, "chronos"), nil),
		first:    build(t, "examples/shop", filepath.Join(dir, "shop-1"), first),
		careless: build(t, "examples/shop", filepath.Join(dir, "shop-2"), slices.Concat(first, careless)),
		mended:   build(t, "examples/shop", filepath.Join(dir, "shop-3"), slices.Concat(first, careless, mended)),
		crashing: build(t, "examples/shop", filepath.Join(dir, "shop-4"), slices.Concat(first, careless, mended, crashing)),
	}
}

// build compiles a module's program with edits, and leaves its source as it is. Without a commit in the program,
// Chronos tells releases apart by their checksums.
func build(t *testing.T, module, program string, edits []edit) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	source, err := filepath.Abs(filepath.Join(repository, module))
	must(err)
	edited := map[string]string{}
	for _, e := range edits {
		original, changed := filepath.Join(source, e.file), program+"-"+e.file
		from := original
		if edited[original] != "" {
			from = changed
		}
		text, err := os.ReadFile(from)
		must(err)
		if n := strings.Count(string(text), e.old); n != 1 {
			t.Fatalf("%s has %q %d times; adjust the releases of the week", original, e.old, n)
		}
		must(os.WriteFile(changed, []byte(strings.Replace(string(text), e.old, e.new, 1)), 0o600))
		edited[original] = changed
	}
	overlay, err := json.Marshal(struct{ Replace map[string]string }{edited})
	must(err)
	must(os.WriteFile(program+".json", overlay, 0o600))
	out, err := exec.CommandContext(t.Context(), "go", "build", "-C", source, "-buildvcs=false", "-ldflags=-s -w", "-overlay", program+".json", "-o", program, ".").CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
	return program
}
