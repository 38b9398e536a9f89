package chronoshttp

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

func showVersion(v chronos.Version) apijson.Version {
	return apijson.Version{Number: v.Number, At: v.At, Actor: v.Actor, Note: v.Note, Deleted: v.Deleted, RolledBackTo: v.RolledBackTo, Definition: showDefinition(v.Job)}
}

// listVersions answers with one page of a job's versions, newest first. The library returns them
// oldest first, so this keeps the last ones below the cursor.
func listVersions(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	below := uint64(math.MaxUint64)
	if c.param("cursor") != "" {
		if below, err = c.version("cursor"); err != nil {
			return err
		}
	}
	out := apijson.Versions{Items: []apijson.Version{}}
	var kept []chronos.Version
	size := 0
	for v, err := range c.sched().Versions(c.ctx, c.id) {
		if err != nil {
			return err
		}
		if v.Number >= below {
			break
		}
		kept = append(kept, v)
		size += len(v.Job.Payload)
		for len(kept) > limit || size > pageBytes {
			size -= len(kept[0].Job.Payload)
			kept = slices.Delete(kept, 0, 1)
			out.NextCursor = strconv.FormatUint(kept[0].Number, 10)
		}
	}
	for _, v := range slices.Backward(kept) {
		out.Items = append(out.Items, showVersion(v))
	}
	return c.send(out)
}

// diffVersions answers with the fields in which two versions of a job differ.
func diffVersions(c *call) error {
	out := apijson.Diff{Changes: []apijson.Change{}}
	var err error
	if out.From, err = c.version("from"); err != nil {
		return err
	}
	if out.To, err = c.version("to"); err != nil {
		return err
	}
	found, err := c.findVersions(out.From, out.To)
	if err != nil {
		return err
	}
	for _, change := range definitionOf(found[out.From]).Diff(definitionOf(found[out.To])) {
		out.Changes = append(out.Changes, apijson.Change(change))
	}
	return c.send(out)
}

// findVersions returns the versions of the request's job that have the given numbers. It stops reading when it has them all.
func (c *call) findVersions(numbers ...uint64) (map[uint64]chronos.Version, error) {
	found := map[uint64]chronos.Version{}
	for v, err := range c.sched().Versions(c.ctx, c.id) {
		if slices.Contains(numbers, v.Number) {
			found[v.Number] = v
			numbers = slices.DeleteFunc(numbers, func(n uint64) bool { return n == v.Number })
		}
		if err != nil || len(numbers) == 0 {
			return found, err
		}
	}
	return nil, fmt.Errorf("%w: job %q has no version %d", chronos.ErrNotFound, c.id, numbers[0])
}

// definitionOf is empty for a deletion.
func definitionOf(v chronos.Version) chronos.Job {
	if v.Deleted {
		return chronos.Job{}
	}
	return v.Job
}

// rollbackJob gives a job the definition of an earlier version again, if it is at the version that If-Match asks for.
func rollbackJob(c *call) error {
	var body apijson.Rollback
	if err := c.readBody(&body); err != nil {
		return err
	}
	if body.Version == 0 {
		return invalid("version", "is required")
	}
	found, err := c.findVersions(body.Version)
	if errors.Is(err, chronos.ErrNotFound) { // another node may have made that version just now
		if err = c.sched().Sync(c.ctx); err == nil {
			found, err = c.findVersions(body.Version)
		}
	}
	if err != nil {
		return err
	}
	j := found[body.Version].Job
	var current uint64
	if match := strings.Join(c.r.Header.Values("If-Match"), ", "); match != "" && match != "*" {
		if current, err = c.expectedVersion(match, c.id); err != nil {
			return err
		}
	}
	err = c.storeIfAllowed(&j, func() (chronos.Job, error) {
		return bridge.CallsOf(c.sched()).RollbackFrom(c.ctx, c.id, current, body.Version)
	})
	if current != 0 && errors.Is(err, chronos.ErrConflict) {
		return c.asFailedPrecondition(err, c.id)
	}
	return err
}
