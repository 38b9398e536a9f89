//go:build campaign

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// plantedSource stands between a scheduler and its handlers. The statement of a mistake completes it.
const plantedSource = `package chronos

import (
	"context"
	"sync"
)

var started sync.Map

func (c *handlerCall) isFirst() bool {
	_, hasStarted := started.LoadOrStore(c.node.agent, true)
	return !hasStarted
}

func (c *handlerCall) planted(h Handler, ctx context.Context, x Execution) error {
	%s
	return h(ctx, x)
}
`

// Each story, with or without kills, notices a mistake in a single call after each start.
func TestControlPlantedBuilds(t *testing.T) {
	skipWithoutStories(t)
	seeds := seedsFrom(1, 10)
	sound := buildPlayer(t, release(*previous))
	report(t, slices.DeleteFunc(playBoth(t, sound, sound, seeds), story.Case.Agrees))
	for name, mistake := range map[string]string{
		"drops a run":            `if c.isFirst() { return nil }`,
		"adds a run":             `if c.isFirst() { _ = h(ctx, x) }`,
		"passes another payload": `if c.isFirst() { x.Payload = []byte("\"other\"") }`,
		"never calls a handler":  `return nil`,
	} {
		planted := buildPlayer(t, release(*previous), "-overlay="+plant(t, mistake))
		found := slices.DeleteFunc(playBoth(t, sound, planted, seeds), story.Case.Agrees)
		for _, seed := range seeds {
			if !slices.ContainsFunc(found, func(c story.Case) bool { return c.Story.Seed == seed }) {
				t.Errorf("story %d does not notice a build that %s", seed, name)
			}
		}
	}
}

// plant returns the overlay that gives the previous commit a mistake.
func plant(t *testing.T, mistake string) (overlay string) {
	source, readErr := os.ReadFile(filepath.Join(treeOf(t, *previous), "handler.go"))
	if readErr == nil && !strings.Contains(string(source), "err := h(") {
		t.Fatal("handler.go calls the handler in another way; mend this patch")
	}
	dir := t.TempDir()
	handler := filepath.Join(dir, "handler.go")
	planted := filepath.Join(dir, "planted.go")
	overlay = filepath.Join(dir, "overlay.json")
	err := errors.Join(
		readErr,
		os.WriteFile(handler, []byte(strings.Replace(string(source), "err := h(", "err := c.planted(h, ", 1)), 0o600),
		os.WriteFile(planted, fmt.Appendf(nil, plantedSource, mistake), 0o600),
		os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {"handler.go": %q, "planted.go": %q}}`, handler, planted), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	return overlay
}
