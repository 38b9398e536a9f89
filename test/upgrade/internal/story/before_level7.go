//go:build level6

package story

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
)

// takeTurns does nothing, so chance has a part in these outcomes. They serve only to find gross faults.
func takeTurns(*testhook.Hooks) {}

func setUnique(*chronos.TriggerRequest, bool) {}

func (*player) changeSchedule(context.Context, Event) (time.Duration, error) {
	return 0, errors.ErrUnsupported
}

func (*player) readSchedules(*job) {}
