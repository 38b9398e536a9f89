package jobs

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var longText = strings.Repeat("x", 100<<10)

// usualValue returns a value that gets past most checks, so that a call looks at its other arguments.
func usualValue(t reflect.Type) reflect.Value {
	for _, v := range []any{"a", chronos.Job{ID: "a", Handler: "a"}, time.Now()} {
		if reflect.TypeOf(v) == t {
			return reflect.ValueOf(v)
		}
	}
	return reflect.Zero(t)
}

// withLongText returns copies of a value, each with a long text in another place.
func withLongText(v reflect.Value) (copies []reflect.Value) {
	t := v.Type()
	add := func(set func(c reflect.Value)) {
		c := reflect.New(t).Elem()
		c.Set(v)
		set(c)
		copies = append(copies, c)
	}
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[chronos.Schedule]():
		for _, s := range []chronos.Schedule{chronos.Cron(longText), chronos.Cron("CRON_TZ=" + longText + " * * * * *")} {
			copies = append(copies, reflect.ValueOf(s))
		}
	case kind == reflect.String:
		for _, text := range []string{longText, "a:" + longText, longText + ":a", "http://[" + longText} {
			add(func(c reflect.Value) { c.SetString(text) })
		}
	case t == reflect.TypeFor[map[string]string]():
		copies = append(copies, reflect.ValueOf(map[string]string{longText: "a"}), reflect.ValueOf(map[string]string{"a": longText}))
	case kind == reflect.Slice:
		for _, element := range withLongText(usualValue(t.Elem())) {
			add(func(c reflect.Value) { c.Set(reflect.Append(c, element)) })
		}
	case kind == reflect.Pointer:
		for _, element := range withLongText(usualValue(t.Elem())) {
			copies = append(copies, element.Addr())
		}
	case kind == reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() {
				for _, changed := range withLongText(field) {
					add(func(c reflect.Value) { c.FieldByIndex(f.Index).Set(changed) })
				}
			}
		}
	}
	return copies
}

// errorOf returns the error that a call has returned, also in an iterator.
func errorOf(results []reflect.Value) (err error) {
	for _, result := range results {
		if result.Kind() == reflect.Func && result.Type().CanSeq2() {
			for _, second := range result.Seq2() {
				result = second
				break
			}
		}
		if e, ok := result.Interface().(error); ok {
			err = e
		}
	}
	return err
}

func TestNoErrorEchoesLongInput(t *testing.T) {
	const most = 8 << 10
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s, err := rig.New(t, chronos.Options{InMemory: true, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for method, call := range reflect.ValueOf(s).Methods() {
			in := slices.Collect(call.Type().Ins())
			if len(in) == 0 || in[0] != reflect.TypeFor[context.Context]() {
				continue
			}
			for i := 1; i < len(in); i++ {
				for _, long := range withLongText(usualValue(in[i])) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					args := []reflect.Value{reflect.ValueOf(ctx)}
					for _, t := range in[1:] {
						args = append(args, usualValue(t))
					}
					args[i] = long
					_, _ = s.Put(ctx, chronos.Job{ID: "a", Handler: "a"})
					invoke := call.Call
					if call.Type().IsVariadic() {
						invoke = call.CallSlice
					}
					if text := fmt.Sprint(errorOf(invoke(args))); len(text) > most {
						t.Errorf("%s: an error of %d bytes: %.100s", method.Name, len(text), text)
					}
					cancel()
				}
			}
		}
		synctest.Wait()
		for line := range strings.Lines(log.String()) {
			if len(line) > most {
				t.Errorf("a log line of %d bytes: %.200s", len(line), line)
			}
		}
	})
}
