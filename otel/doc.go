// Package chronosotel reports traces and metrics of a scheduler to OpenTelemetry. It uses only
// OpenTelemetry's API: your program chooses the SDK and the exporter.
//
//	t, err := chronosotel.New(chronosotel.Options{}) // the global providers
//	if err != nil {
//		return err
//	}
//	s, err := chronos.New(chronos.Options{Dir: "data", Around: []chronos.Around{t.Around}})
//	if err != nil {
//		return err
//	}
//	err = t.Observe(s)
//
// Each attempt is a span in a trace of its own, because hours can lie between two attempts. The span links to
// the previous attempt, and to the span in which Trigger was called. The handler's context contains the span,
// and a webhook's request carries it (traceparent). To have all attempts of an execution in one trace, also on
// other nodes and after a restart, give the SDK's tracer provider the IDs of [NewIDs].
//
// The number of series is limited: by the handlers that your program registers and, for series of
// single jobs, by Options.MaxJobs. The page about [telemetry] lists spans and metrics.
//
// [telemetry]: https://github.com/chronos-go/chronos/blob/main/docs/telemetry.md
package chronosotel
