package chronosotel_test

import (
	"context"
	"fmt"
	"os"

	"go.opentelemetry.io/otel/attribute"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/chronos-go/chronos"
	chronosotel "github.com/chronos-go/chronos/otel"
)

// observed gives a scheduler spans and numbers, by the global providers.
func observed(dir string, use func(*chronos.Scheduler)) error {
	t, err := chronosotel.New(chronosotel.Options{}) // the global providers, or those given here
	if err != nil {
		return err
	}
	s, err := chronos.New(chronos.Options{Dir: dir, Around: []chronos.Around{t.Around}})
	if err != nil {
		return err
	}
	defer s.Close()
	if err := t.Observe(s); err != nil {
		return err
	}
	defer t.Close()
	use(s)
	return nil
}

func ExampleTelemetry() {
	dir, err := os.MkdirTemp("", "chronosotel")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	if err := observed(dir, func(s *chronos.Scheduler) { fmt.Println("ready:", s.Status().Ready) }); err != nil {
		fmt.Println(err)
	}
	// Output: ready: true
}

// meterProvider gives the metrics of this node their own series. The name must differ between the nodes.
func meterProvider(name string, reader sdkmetric.Reader) (*sdkmetric.MeterProvider, error) {
	instance := resource.NewSchemaless(attribute.String("service.instance.id", name)) // such as the host name
	node, err := resource.Merge(resource.Default(), instance)
	if err != nil {
		return nil, err
	}
	return sdkmetric.NewMeterProvider(sdkmetric.WithResource(node), sdkmetric.WithReader(reader)), nil
}

// Nodes that push their metrics need a service.instance.id each, which the SDK does not set.
func ExampleNew_push() {
	reader := sdkmetric.NewManualReader() // in your program, a PeriodicReader with an exporter
	meters, err := meterProvider("worker-1", reader)
	if err != nil {
		panic(err)
	}
	t, err := chronosotel.New(chronosotel.Options{MeterProvider: meters})
	if err != nil {
		panic(err)
	}
	defer t.Close()

	var pushed metricdata.ResourceMetrics
	if err := reader.Collect(context.Background(), &pushed); err != nil {
		panic(err)
	}
	instance, _ := pushed.Resource.Set().Value("service.instance.id")
	fmt.Println(instance.AsString())
	// Output: worker-1
}

func ExampleNewIDs() {
	exporter := tracetest.NewInMemoryExporter()
	tracers := sdktrace.NewTracerProvider(
		sdktrace.WithIDGenerator(chronosotel.NewIDs("production")), // the same on all nodes
		sdktrace.WithBatcher(exporter),
	)
	t, err := chronosotel.New(chronosotel.Options{TracerProvider: tracers})
	fmt.Println(t != nil, err)
	// Output: true <nil>
}
