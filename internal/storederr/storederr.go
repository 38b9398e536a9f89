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
	defer func() { _ = recover() }() // if a method panics, as that of a nil pointer may, rec has what was found before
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
		if data, ok := encode(cause); ok && len(data) <= room {
			room -= len(data)
			rec.Values = append(rec.Values, &store.ErrorValue{Type: reflect.TypeOf(cause).String(), Json: data})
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

// Shorten cuts the text of a stored error. Is and As give the same answers afterwards.
func Shorten(rec *store.StepError) { rec.Text = cut(rec.Text, shortText) }

// Is does for a stored error what errors.Is does.
func Is(rec *store.StepError, target error) bool {
	return slices.Contains(rec.Fingerprints, fingerprint(target))
}

// As does for a stored error what errors.As does, for the concrete types that JSON can restore.
func As(rec *store.StepError, target any) bool {
	wanted := reflect.TypeOf(target).Elem().String()
	return slices.ContainsFunc(rec.Values, func(v *store.ErrorValue) bool {
		return v.Type == wanted && json.Unmarshal(v.Json, target) == nil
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

// encode returns the JSON of an error, and reports whether that restores an error with the same fingerprint.
func encode(original error) ([]byte, bool) {
	data, err := json.Marshal(original)
	restored := reflect.New(reflect.TypeOf(original))
	if err != nil || json.Unmarshal(data, restored.Interface()) != nil {
		return nil, false
	}
	return data, fingerprint(restored.Elem().Interface().(error)) == fingerprint(original)
}

// cut returns at most size bytes of a text, as valid UTF-8.
func cut(text string, size int) string { return strings.ToValidUTF8(text[:min(len(text), size)], "") }
