package chronosotel_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	chronosotel "github.com/chronos-go/chronos/otel"
)

// request returns the context of a traced request, and its span as a link has it.
func request(t *testing.T, id byte) (context.Context, trace.SpanContext) {
	state, err := trace.ParseTraceState("vendor=value")
	if err != nil {
		t.Fatal(err)
	}
	span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{id}, SpanID: trace.SpanID{id}, TraceFlags: trace.FlagsSampled, TraceState: state})
	return trace.ContextWithSpanContext(t.Context(), span), span.WithRemote(true)
}

// Each attempt links to the call that has triggered it, also after a restart.
func TestAttemptLinksToItsTrigger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans, opts := tracetest.NewInMemoryExporter(), chronos.Options{Node: "one", Dir: t.TempDir()}
		n := open(t, spans, chronosotel.Options{}, opts)
		n.put(chronos.Job{ID: "job", Handler: "h", Overlap: chronos.OverlapAllowAll, Retry: chronos.Retry{MaxAttempts: 2}})
		want := triggerInAllWays(t, n)
		n.close()

		n = open(t, spans, chronosotel.Options{}, opts)
		defer n.close()
		n.handle("h", rig.Fail)
		n.run()
		time.Sleep(time.Minute)
		got := attempts(spans)
		if len(got) != 2*len(want) {
			t.Fatalf("%d spans", len(got))
		}
		for _, s := range got {
			call := want[attr(s, "chronos.execution.id")]
			links := slices.DeleteFunc(s.Links, func(l sdktrace.Link) bool { return !l.SpanContext.IsRemote() }) // the attempt before
			if call.IsValid() && (len(links) != 1 || !links[0].SpanContext.Equal(call)) || !call.IsValid() && len(links) > 0 || s.Parent.IsValid() {
				t.Errorf("links %+v, want %+v", links, call)
			}
		}
	})
}

// triggerInAllWays returns the span that belongs to each execution.
func triggerInAllWays(t *testing.T, n *node) map[string]trace.SpanContext {
	want := map[string]trace.SpanContext{}
	trigger := func(ctx context.Context, span trace.SpanContext, req chronos.TriggerRequest) {
		x, err := n.Trigger(ctx, "job", req)
		if err != nil {
			t.Fatal(err)
		}
		want[x.ID] = span
	}
	trigger(t.Context(), trace.SpanContext{}, chronos.TriggerRequest{})
	for id := range byte(2) {
		ctx, span := request(t, id+1)
		trigger(ctx, span, chronos.TriggerRequest{Group: "order", Replace: true})
	}
	ctx, span := request(t, 3)
	all, err := n.TriggerAll(ctx, "job", make([]chronos.TriggerRequest, 2))
	if err != nil {
		t.Fatal(err)
	}
	want[all[0].ID], want[all[1].ID] = span, span
	return want
}

func TestPostponedAttemptIsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans := tracetest.NewInMemoryExporter()
		n := open(t, spans, chronosotel.Options{}, chronos.Options{})
		defer n.close()
		n.handle("h", func(context.Context, chronos.Execution) error { return chronos.RetryAfter(time.Hour, nil) })
		n.put(chronos.Job{ID: "job", Handler: "h", Schedule: chronos.At(time.Now().Add(time.Second))})
		n.run()
		time.Sleep(time.Minute)
		if s := attempts(spans)[0]; s.Status != (sdktrace.Status{}) || attr(s, "error.type") != "" || attr(s, "chronos.attempt.reason") != "postponed" {
			t.Errorf("%+v", s)
		}
		if values := n.values(); values["chronos.attempts{handler=h,reason=postponed,status=pending}"] != 1 {
			t.Errorf("%v", values)
		}
	})
}

// The first trigger of a typed job also creates the job.
func TestTypedTriggerIsLinked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans := tracetest.NewInMemoryExporter()
		n := open(t, spans, chronosotel.Options{}, chronos.Options{Dir: t.TempDir()})
		defer n.close()
		job := chronos.Define(n.Scheduler, chronos.Job{ID: "job", Parallel: 2}, func(context.Context, chronos.Execution, int) error { return nil })
		ctx, call := request(t, 1)
		if _, err := job.Trigger(ctx, 1, chronos.TriggerRequest{At: time.Now().Add(time.Second)}); err != nil {
			t.Fatal(err)
		}
		n.run()
		time.Sleep(time.Minute)
		if got := attempts(spans); len(got) != 1 || len(got[0].Links) != 1 || !got[0].Links[0].SpanContext.Equal(call) {
			t.Errorf("spans %+v, want a link to %+v", got, call)
		}
	})
}
