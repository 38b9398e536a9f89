// Package storederr stores an error so that errors.Is and errors.As work in another process.
//
// A sentinel's address means nothing there, so it is recognized by a fingerprint of its type and text.
package storederr

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

const (
	maxText         = 4 << 10
	shortText       = 200
	maxValues       = 4 << 10 // bytes of JSON, for all errors in a tree
	maxFingerprints = 256
)

// matchedByMethods lists the sentinels that common errors match with an Is method, without wrapping them.
var matchedByMethods = []error{
	fs.ErrNotExist, fs.ErrExist, fs.ErrPermission, errors.ErrUnsupported, context.Canceled, context.DeadlineExceeded,
	errs.ErrInvalid, errs.ErrConflict, errs.ErrNeverDue,
}

// Record returns the stored form of err.
func Record(err error) (rec *store.StepError) {
	rec = &store.StepError{Text: cut(fmt.Sprint(err), maxText)}
	defer func() { _ = recover() }() // if a method panics, as that of a nil pointer may, rec keeps its partial content
	for _, sentinel := range matchedByMethods {
		if errors.Is(err, sentinel) {
			AddMatch(rec, sentinel)
		}
	}
	causes := tree(err)
	for _, cause := range slices.Backward(causes) { // sentinels are leaves, and the room is limited
		AddMatch(rec, cause)
	}
	for _, cause := range causes {
		// An unexported string may be a secret, unless the text shows it.
		addValue(rec, encode(cause, func(text string) bool { return strings.Contains(rec.Text, text) }))
	}
	return rec
}

// AddValue makes As restore the error that errors.As has put into target, also with the unexported fields that the text
// does not show.
func AddValue(rec *store.StepError, target any) {
	defer func() { _ = recover() }() // as in Record
	found := reflect.ValueOf(target).Elem()
	if found.Kind() == reflect.Interface { // As cannot create a type that its caller does not name
		return
	}
	v := encode(found.Interface().(error), func(string) bool { return true })
	others := &store.StepError{Values: slices.DeleteFunc(slices.Clone(rec.Values), func(old *store.ErrorValue) bool { return old.Type == v.GetType() })}
	if addValue(others, v) {
		rec.Values = others.Values
	}
}

// addValue adds a value if there is room for it, and reports whether it did. v may be nil.
func addValue(rec *store.StepError, v *store.ErrorValue) bool {
	size := proto.Size(v)
	for _, other := range rec.Values {
		size += proto.Size(other)
	}
	if v == nil || size > maxValues {
		return false
	}
	rec.Values = append(rec.Values, v)
	return true
}

// AddMatch makes Is report true for a sentinel.
func AddMatch(rec *store.StepError, sentinel error) {
	if len(rec.Fingerprints) < maxFingerprints && !Is(rec, sentinel) {
		rec.Fingerprints = append(rec.Fingerprints, fingerprint(sentinel))
	}
}

// Shorten cuts the text of a stored error, and drops its large values. Is gives the same answers afterwards.
func Shorten(rec *store.StepError) {
	rec.Text = cut(rec.Text, shortText)
	rec.Values = slices.DeleteFunc(rec.Values, func(v *store.ErrorValue) bool { return proto.Size(v) > shortText })
}

// Is does for a stored error what errors.Is does.
func Is(rec *store.StepError, target error) bool {
	return slices.Contains(rec.Fingerprints, fingerprint(target))
}

// As does for a stored error what errors.As does, for concrete types.
func As(rec *store.StepError, target any) bool {
	wanted := reflect.TypeOf(target).Elem().String()
	return slices.ContainsFunc(rec.Values, func(v *store.ErrorValue) bool {
		return v.Type == wanted && decode(v, target)
	})
}

// tree lists err and all that it wraps, in the order in which errors.As searches.
func tree(err error) []error {
	all := []error{err}
	switch err := err.(type) { //nolint:errorlint // it walks over the tree itself
	case nil:
		return nil
	case interface{ Unwrap() error }:
		all = append(all, tree(err.Unwrap())...)
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			all = append(all, tree(inner)...)
		}
	}
	return all
}

func fingerprint(err error) uint64 {
	h := fnv.New64a()
	if t := reflect.TypeOf(err); t != nil && t.Kind() == reflect.Pointer && t.Elem().PkgPath() == stepsPackage {
		// All releases must compute the same fingerprints, and these types count as those of package chronos.
		_, _ = fmt.Fprintf(h, "*chronos.%s %v", t.Elem().Name(), err)
	} else {
		_, _ = fmt.Fprintf(h, "%T %v", err, err)
	}
	return h.Sum64()
}

// cut returns at most size bytes of a text, as valid UTF-8.
func cut(text string, size int) string { return strings.ToValidUTF8(text[:min(len(text), size)], "") }
