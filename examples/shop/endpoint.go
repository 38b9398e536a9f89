package main

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
)

// errInvalid marks a request that its sender has to correct.
var errInvalid = errors.New("invalid request")

// endpoint is an HTTP handler that returns an error. errInvalid becomes status 400, and a missing row 404.
type endpoint func(http.ResponseWriter, *http.Request) error

func (e endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
	err := e(w, r)
	switch {
	case err == nil:
	case errors.Is(err, errInvalid):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, sql.ErrNoRows):
		http.NotFound(w, r)
	default:
		if r.Context().Err() == nil {
			slog.Error("shop: request failed", "route", r.Pattern, "error", err)
		}
		http.Error(w, "try again later", http.StatusInternalServerError)
	}
}

func readJSON[T any](r *http.Request) (body T, err error) {
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return body, fmt.Errorf("%w: %v", errInvalid, err)
	}
	return body, nil
}

func writeJSON[T any](w http.ResponseWriter, status int, body T) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // it fails only if the caller has gone
}

// created is the answer to a request that has added a row.
type created struct {
	ID int64 `json:"id"`
}

func pathID(r *http.Request) (int64, error) {
	id, err := strconv.ParseInt(r.PathValue("id"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: the ID is no number", errInvalid)
	}
	return id, nil
}
