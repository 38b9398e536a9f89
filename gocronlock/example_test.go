package gocronlock_test

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/gocronlock"
)

// A program that keeps gocron and needs no Redis. In production, Options.Cluster names the other
// processes.
func ExampleNewLocker() {
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	locker, err := gocronlock.NewLocker(s, gocronlock.Options{Prefix: "shop"})
	if err != nil {
		panic(err)
	}

	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker))
	if err != nil {
		panic(err)
	}
	done := make(chan struct{})
	_, err = scheduler.NewJob(
		gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()),
		gocron.NewTask(func() { fmt.Println("runs on one of them"); close(done) }),
		gocron.WithName("report"),
	)
	if err != nil {
		panic(err)
	}
	scheduler.Start()
	<-done
	if err := scheduler.Shutdown(); err != nil {
		panic(err)
	}
	// Output: runs on one of them
}

// One process runs all jobs, until it ends.
func ExampleNewElector() {
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	elector, err := gocronlock.NewElector(s, gocronlock.Options{Prefix: "shop"})
	if err != nil {
		panic(err)
	}
	if _, err := gocron.NewScheduler(gocron.WithDistributedElector(elector), gocron.WithStopTimeout(time.Second)); err != nil {
		panic(err)
	}
	fmt.Println(elector.IsLeader(context.Background()))
	// Output: <nil>
}
