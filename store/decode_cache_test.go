package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

// More jobs than slots are read and written, in transactions that end in every way.
func TestTakenSchedulesMatchTheirRecords(t *testing.T) {
	s := open(t, Options{InMemory: true, SmallCache: true})
	random := rand.New(rand.NewPCG(1, 2))
	for range 400 {
		tx := s.Begin()
		defer tx.Discard() // after a failure, Close would wait for it
		for range 20 {
			job := fmt.Sprint(random.IntN(200))
			mark := tx.Mark()
			got, takeErr := tx.TakeSchedule(job)
			want, err := tx.Schedule(job)
			if err := errors.Join(takeErr, err); err != nil || !proto.Equal(got, want) {
				t.Fatalf("job %s has %v, %v; want %v", job, got, err, want)
			}
			next := &Schedule{Runs: random.Uint64(), Buffer: make([]string, random.IntN(3))}
			if err := tx.PutSchedule(job, next); err != nil {
				t.Fatal(err)
			}
			tx.ReuseSchedule(job, next)
			switch random.IntN(4) {
			case 0:
				tx.Undo(mark)
			case 1, 2:
				tx.EvictJob(job, &Schedule{})
			}
		}
		if random.IntN(4) > 0 {
			tx.Applied().Index++
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
		}
		tx.Discard()
	}
}

func TestOnlySmallSchedulesStayDecoded(t *testing.T) {
	s := open(t, Options{InMemory: true})
	for size, stays := range map[int]bool{10: true, smallSchedule: false} {
		written := &Schedule{PauseNote: strings.Repeat("x", size)}
		change(t, s, func(tx *Tx) error {
			defer tx.ReuseSchedule("j", written)
			return tx.PutSchedule("j", written)
		})
		change(t, s, func(tx *Tx) error {
			got, err := tx.TakeSchedule("j")
			if (got == written) != stays {
				t.Errorf("with a note of %d bytes, the record stays decoded: %v", size, !stays)
			}
			return err
		})
	}
}

func TestJobsShareOnlyEqualDefinitions(t *testing.T) {
	encode := func(j *Job) []byte {
		encoded, _ := j.MarshalVT()
		return encoded
	}
	mail := &Definition{Handler: "mail"}
	records := [][]byte{
		encode(&Job{Generation: 1, Actor: "ann", Definition: mail}),
		encode(&Job{Generation: 2, Definition: mail, Kind: 3}),
		slices.Concat(encode(&Job{Definition: &Definition{Priority: 1}}), encode(&Job{Definition: mail})), // these merge
		encode(&Job{Generation: 4}),
		encode(&Job{Generation: 5, Definition: &Definition{Handler: "post"}}),
	}
	var d jobDecoder
	var jobs []*Job
	for _, encoded := range records {
		j, err := d.decode(nil, encoded)
		if err != nil {
			t.Fatal(err)
		}
		jobs = append(jobs, j)
	}
	for i, got := range jobs {
		want := &Job{}
		if err := want.UnmarshalVT(records[i]); err != nil || !proto.Equal(got, want) {
			t.Errorf("job %d is %v; want %v, %v", i, got, want, err)
		}
	}
	if jobs[0].Definition != jobs[1].Definition {
		t.Error("equal definitions are not shared")
	}
	if _, err := d.decode(nil, append(records[4], 0xff)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a malformed job: %v", err)
	}
}

// Readers remember jobs that they have found in the tables. There are more jobs than they can remember.
func TestReadersSeeEditsOfRecentJobs(t *testing.T) {
	const jobs = 300
	s := open(t, Options{InMemory: true})
	for version := range uint64(3) {
		check := func(r *Reader) error {
			for i := range uint64(2 * jobs) {
				if j, err := r.Job(fmt.Sprint(i / 2)); err != nil || j.Generation != i/2 || j.Version != version {
					return fmt.Errorf("version %d of job %d is %v, %v", version, i/2, j, err)
				}
			}
			return nil
		}
		change(t, s, func(tx *Tx) (err error) {
			for i := range uint64(jobs) {
				err = errors.Join(err, tx.PutJob(fmt.Sprint(i), &Job{Generation: i, Version: version}))
			}
			return err
		})
		if err := errors.Join(s.View(check), s.Flush(), s.View(check)); err != nil {
			t.Fatal(err)
		}
	}
}
