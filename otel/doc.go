// Package chronosotel reports traces and metrics of a scheduler to OpenTelemetry. It uses only
// OpenTelemetry's API: your program chooses the SDK and the exporter.
//
//	t, err := chronosotel.New(chronosotel.Options{}) // the global providers
//	if err != nil {
//		return err
//	}
//	s, err := chronos.New(chronos.Options{Dir: "data/chronos", Around: []chronos.Around{t.Around}})
//	if err != nil {
//		return err
//	}
//	err = t.Observe(s)
//
// Each attempt is a span in a trace of its own, because hours can lie between two attempts. The span links to the
// previous attempt, and to the span in which Trigger was called. The handler's context contains the span, and a
// webhook's request carries it (traceparent). To have all attempts of an execution in one trace, also on other nodes
// and after a restart, give the SDK's tracer provider the IDs of [NewIDs].
//
// Chronos stores the trigger's traceparent, and up to 512 bytes of tracestate, with the execution; with Replace, those
// of the newest call. To link to calls of the HTTP API, wrap its handler in middleware such as otelhttp. Without
// NewIDs, a span links to the previous attempt only if that ran recently on the same node.
//
// A failed attempt has the status Error, and a panic is an event with its stack. A span has these attributes:
//
//   - chronos.handler, chronos.node, chronos.job.id and chronos.job.version
//   - chronos.execution.id, chronos.execution.due and chronos.execution.origin
//   - chronos.attempt.number, chronos.attempt.fencing_token, chronos.attempt.status and chronos.attempt.reason
//   - chronos.call.items, for a call of a BatchQueue. It has one span, whose other attributes and links are those of its
//     first item
//   - error.type: an HTTP status, "timeout", "panic" or "_OTHER"
//   - for a webhook, http.request.method and http.response.status_code; unless the URL is a secret, also
//     server.address, server.port, and url.full without the query
//
// If nodes push their metrics, give each its own service.instance.id in the meter provider's resource, as in the
// example of [New]. The SDK sets none, so the nodes would overwrite each other's series.
//
// The number of series is limited: by the handlers that your program registers and, for series of single jobs, by
// Options.MaxJobs. The [list of metrics] has their names and meanings.
//
// [list of metrics]: https://github.com/chronos-go/chronos/blob/main/prometheus/README.md
package chronosotel
