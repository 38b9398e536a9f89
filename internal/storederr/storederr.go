// Package storederr stores an error so that errors.Is and errors.As work in another process.
//
// A sentinel's address means nothing there, so it is recognized by a fingerprint of its type and text.
package storederr

import (
	"context"
	"encoding/json"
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
	room := maxValues
	for _, cause := range causes {
		if v, ok := encode(cause); ok && proto.Size(v) <= room {
			room -= proto.Size(v)
			rec.Values = append(rec.Values, v)
		}
	}
	return rec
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

// As does for a stored error what errors.As does, for the concrete types that JSON can restore.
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
	_, _ = fmt.Fprintf(h, "%T %v", err, err)
	return h.Sum64()
}

// encode returns the stored form of one error, and reports whether that restores an error with the same fingerprint.
func encode(original error) (*store.ErrorValue, bool) {
	data, err := json.Marshal(original)
	v := &store.ErrorValue{Type: reflect.TypeOf(original).String(), Json: data}
	for _, field := range errorFields(original) {
		text := ""
		if !field.IsNil() {
			text = cut(fmt.Sprint(field), maxText)
		}
		v.Inner = append(v.Inner, text)
	}
	restored := reflect.New(reflect.TypeOf(original))
	if err != nil || !decode(v, restored.Interface()) {
		return nil, false
	}
	return v, fingerprint(restored.Elem().Interface().(error)) == fingerprint(original)
}

// decode restores an error in what target points to. JSON skips the fields of type error, which get only their texts.
func decode(v *store.ErrorValue, target any) bool {
	var skipped *json.UnmarshalTypeError
	if err := json.Unmarshal(v.Json, target); err != nil && (!errors.As(err, &skipped) || skipped.Type != errorType) {
		return false
	}
	for i, field := range errorFields(target) {
		if i < len(v.Inner) && v.Inner[i] != "" {
			field.Set(reflect.ValueOf(errors.New(v.Inner[i])))
		}
	}
	return true
}

var errorType = reflect.TypeFor[error]()

// errorFields lists the exported fields of type error in a struct, also behind pointers.
func errorFields(of any) (fields []reflect.Value) {
	v := reflect.ValueOf(of)
	for v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct {
		return nil
	}
	for i := range v.NumField() {
		if f := v.Type().Field(i); f.IsExported() && f.Type == errorType {
			fields = append(fields, v.Field(i))
		}
	}
	return fields
}

// cut returns at most size bytes of a text, as valid UTF-8.
func cut(text string, size int) string { return strings.ToValidUTF8(text[:min(len(text), size)], "") }
