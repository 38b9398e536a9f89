package main

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/chronos-go/chronos/internal/disk"
)

const (
	mailCustomers = 50_000
	mailBatch     = 500   // in one call
	mailBacklog   = 1_000 // at which the next call waits
)

// mailsCase is the benchmark of the manual's queue of mails, in which a key keeps each mail in the history for 30 days.
func mailsCase() bench {
	return bench{
		name: "mails", about: "a month of mails with keys, and empty handlers: the folder, or River's table with its indexes", mainFigure: "disk", ratioTo: "river",
		engines: []engine{{name: "chronos", run: mailsChronos}, {name: "river", needs: needPostgres, run: mailsRiver}},
		goals:   []goal{{figure: "disk", timesPeer: 1, peerPattern: "^river$"}, {figure: "peak", limit: 300, isMemory: true}}, // MiB
	}
}

type mail struct {
	ID       string `river:"unique"`
	Customer int
	Text     string
}

func (mail) Kind() string { return "mail" }

// postOffice counts the mails that were sent.
type postOffice struct {
	river.WorkerDefaults[mail]
	sent atomic.Int64
}

func (p *postOffice) Work(context.Context, *river.Job[mail]) error {
	p.sent.Add(1)
	return nil
}

// measureMails enqueues the month's mails as fast as they are sent, and adds the rate. It returns their number.
func (c *child) measureMails(p *postOffice, enqueue func([]mail) error) (int64, error) {
	began := time.Now()
	count := 0
	for ; count+mailBatch <= c.Settings.Sizes.Mails; count += mailBatch {
		mails := make([]mail, mailBatch)
		for i := range mails {
			mails[i] = mail{cryptorand.Text(), rand.N(mailCustomers), strings.Repeat(cryptorand.Text(), 5)}
		}
		if err := enqueue(mails); err != nil {
			return 0, err
		}
		awaitCount(c.ctx, &p.sent, count+mailBatch-mailBacklog)
	}
	awaitCount(c.ctx, &p.sent, count)
	c.addFigure("rate", float64(count)/time.Since(began).Seconds(), "/s")
	c.checkCount("mails that were sent", c.minusSimulatedLoss(p.sent.Load()), int64(count))
	return int64(count), nil
}

func mailsChronos(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	defer s.Close()
	var p postOffice
	job := chronos.Job{ID: "mail", Parallel: everydayLimit, Timeout: time.Minute, Retry: chronos.Retry{MaxAttempts: 20}}
	queue := chronos.Define(s.Scheduler, job, func(ctx context.Context, _ chronos.Execution, _ mail) error { return p.Work(ctx, nil) })
	stop, err := s.startRun()
	if err != nil {
		return err
	}
	memory := watchMemory()
	count, err := c.measureMails(&p, func(mails []mail) error {
		_, err := queue.TriggerAll(c.ctx, mails, func(m mail) chronos.TriggerRequest {
			return chronos.TriggerRequest{Key: m.ID, Group: fmt.Sprint("customer/", m.Customer)}
		})
		return err
	})
	c.addFigure("disk", float64(disk.Usage(c.path("data")))/(1<<20), "MiB")
	c.addMemory(memory.end())
	err = errors.Join(err, stop())
	recorded, countErr := s.countSucceeded(c.ctx)
	c.checkCount("successes that are recorded", recorded, count)
	return errors.Join(err, countErr)
}

// addMemory adds the median of some samples, and the highest as "peak".
func (c *child) addMemory(samples []sample) {
	slices.SortFunc(samples, func(a, b sample) int { return int(a.anonymous - b.anonymous) })
	c.addFigure("memory", float64(samples[len(samples)/2].anonymous)/1024, "MiB")
	c.addFigure("peak", float64(samples[len(samples)-1].anonymous)/1024, "MiB")
}

func mailsRiver(c *child) error {
	db, err := c.openDatabase()
	if err != nil {
		return err
	}
	var p postOffice
	options := riverConfig(&p, everydayLimit)
	options.CompletedJobRetentionPeriod = daysKept * day
	options.Schema = db.schema
	r, err := newRiver(c.ctx, db, riverpgxv5.New(db.pool), options)
	if err != nil {
		return err
	}
	defer r.close()
	if err := r.client.Start(c.ctx); err != nil {
		return err
	}
	count, err := c.measureMails(&p, func(mails []mail) error {
		rows := make([]river.InsertManyParams, len(mails))
		for i, m := range mails {
			rows[i] = river.InsertManyParams{Args: m, InsertOpts: &river.InsertOpts{UniqueOpts: river.UniqueOpts{ByArgs: true}}}
		}
		_, err := r.client.InsertMany(c.ctx, rows)
		return err
	})
	var size int64
	sizeErr := db.pool.QueryRow(c.ctx, "SELECT pg_total_relation_size($1)", db.schema+".river_job").Scan(&size)
	c.addFigure("disk", float64(size)/(1<<20), "MiB")
	err = errors.Join(err, sizeErr, r.stop())
	recorded, countErr := r.countCompleted(c.ctx)
	c.checkCount("successes that are recorded", recorded, count)
	return errors.Join(err, countErr)
}
