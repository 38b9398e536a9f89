package chronosotel_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/chronos-go/chronos"
	chronosotel "github.com/chronos-go/chronos/otel"
)

func TestCallHasOneSpanWithItsSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans := tracetest.NewInMemoryExporter()
		n := open(t, spans, chronosotel.Options{}, chronos.Options{})
		defer n.close()
		push := chronos.BatchQueue(n.Scheduler, chronos.Job{ID: "push"}, func(context.Context, []*chronos.Item[int]) error { return nil })
		n.run()
		for i := range 3 {
			if err := push.Enqueue(t.Context(), i); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if all := attempts(spans); len(all) != 1 || attr(all[0], "chronos.call.items") != "3" {
			t.Errorf("the spans are %+v", all)
		}
	})
}
