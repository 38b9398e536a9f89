package main

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
)

// unreadSecret stands for a secret that the command does not read. It is valid wherever a secret is,
// except as a URL.
const unreadSecret = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// refusedJobs returns why a new scheduler would refuse to declare these jobs. It asks one, so that the
// checks cannot differ from those of a program. That scheduler is in memory, and runs nothing.
func refusedJobs(ctx context.Context, jobs []chronos.Job) ([]chronos.JobError, error) {
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	owner := ""
	for _, j := range jobs {
		standInForSecrets(j.Webhook)
		if owner == "" {
			owner = j.Labels[chronos.OwnerLabel]
		}
	}
	if owner == "" {
		owner = "chronos check"
	}
	// Declare checks all jobs before it stores one, so a last job that is not valid makes it a dry run.
	_, err = s.Declare(ctx, owner, append(jobs, chronos.Job{}))
	var refused *chronos.DeclareError
	if !errors.As(err, &refused) {
		return nil, err
	}
	return slices.DeleteFunc(refused.Jobs, func(e chronos.JobError) bool { return e.Index == len(jobs) }), nil
}

// standInForSecrets replaces the secrets that only the program has, including its stored ones, by values
// that pass.
func standInForSecrets(w *chronos.Webhook) {
	if w == nil {
		return
	}
	known := func(s, standIn chronos.Secret) chronos.Secret {
		if s == chronos.SecretKept || s == unreadSecret {
			return standIn
		}
		return s
	}
	w.SecretURL = known(w.SecretURL, "https://example.com/")
	w.Bearer = known(w.Bearer, unreadSecret)
	w.BasicPassword = known(w.BasicPassword, unreadSecret)
	for name, s := range w.SecretHeaders {
		w.SecretHeaders[name] = known(s, unreadSecret)
	}
	for i, s := range w.Secrets {
		w.Secrets[i] = known(s, unreadSecret)
	}
}

// fileField returns the name that a job file has for the field of an error: retry.max_attempts for
// Job.Retry.MaxAttempts. It drops what stands in brackets or behind a blank.
func fileField(field string) string {
	if end := strings.IndexAny(field, "[ "); end >= 0 {
		field = field[:end]
	}
	var b strings.Builder
	afterSmallLetter := false
	for _, c := range []byte(strings.TrimPrefix(field, "Job.")) {
		if 'A' <= c && c <= 'Z' && afterSmallLetter {
			b.WriteByte('_')
		}
		b.WriteByte(c)
		afterSmallLetter = 'a' <= c && c <= 'z'
	}
	return strings.ToLower(b.String())
}
