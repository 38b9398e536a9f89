//go:build campaign

package memory

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
)

// serviceEnv makes the test binary a service with the manual's queue of mails. It holds a serviceConfig as JSON.
const serviceEnv = "CHRONOS_MAIL_SERVICE"

func TestMain(m *testing.M) {
	if config := os.Getenv(serviceEnv); config != "" {
		exitOn(serve(config))
		return
	}
	m.Run()
}

// exitOn ends the service if err is not nil.
func exitOn(err error) {
	if err != nil {
		fmt.Println("the service fails:", err)
		os.Exit(1)
	}
}

const (
	customers  = 50_000
	batchSize  = 200
	maxBacklog = 2_000

	// leaver is the group that is erased. It has the first mail of each batch, so its mails are in all the tables.
	leaver = "customer/leaver"
)

type serviceConfig struct {
	Dir         string
	From, To    int           // the numbers of the mails that the service enqueues, unless it gets the order "drain" first
	LeaverUntil int           // the number from which on leaver gets no mail
	Ahead       time.Duration // of the service's clock
	Cluster     bool
	Join        string // the address of the cluster's first node, unless this is that node
}

type mail struct {
	ID, Text, Customer string
}

// mail returns the mail with a number. It looks random, but a restarted service repeats it with the same key.
func (c serviceConfig) mail(number int) mail {
	sum := sha256.Sum256(fmt.Append(nil, number))
	text := base32.StdEncoding.EncodeToString(sum[:])
	customer := fmt.Sprint("customer/", binary.BigEndian.Uint32(sum[28:])%customers)
	if number < c.LeaverUntil && number%batchSize == 0 {
		customer = leaver
	}
	return mail{ID: text[:26], Text: strings.Repeat(text[26:52], 5), Customer: customer}
}

// service enqueues and sends mails. Meanwhile it obeys the orders on its standard input, and answers each with a line
// that begins with "answer to ORDER:".
type service struct {
	serviceConfig
	scheduler *chronos.Scheduler
	queue     *chronos.TypedJob[mail]
	address   string

	backlog  atomic.Int64
	draining atomic.Bool
	enqueued chan struct{} // closed when no further mail is enqueued
}

// serve runs the service until its standard input ends.
func serve(config string) error {
	ctx := context.Background()
	s := &service{enqueued: make(chan struct{})}
	if err := json.Unmarshal([]byte(config), &s.serviceConfig); err != nil {
		return err
	}
	if err := s.open(ctx); err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		exitOn(s.scheduler.Run(running))
	}()
	go func() {
		defer close(s.enqueued)
		exitOn(s.enqueue(ctx))
	}()
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		answer, err := s.obey(ctx, orders.Text())
		if err != nil {
			return fmt.Errorf("%s: %w", orders.Text(), err)
		}
		fmt.Printf("answer to %s: %v\n", orders.Text(), answer)
	}
	stop()
	<-stopped
	return s.scheduler.Close()
}

func (s *service) open(ctx context.Context) (err error) {
	options := chronos.Options{Dir: s.Dir, Logger: slog.New(slog.NewTextHandler(os.Stdout, nil))}
	if s.Ahead != 0 {
		clock := &testhook.Clock{}
		clock.Set(s.Ahead)
		testhook.Of(&options).Clock = clock
	}
	if s.Cluster {
		if err := s.listen(&options); err != nil {
			return err
		}
	}
	if s.scheduler, err = chronos.New(options); err != nil {
		return err
	}
	left, err := s.countUnfinished(ctx)
	s.backlog.Store(int64(left))
	job := chronos.Job{ID: "mail", Parallel: 20, Timeout: time.Minute, Retry: chronos.Retry{MaxAttempts: 20}}
	s.queue = chronos.Define(s.scheduler, job, func(context.Context, chronos.Execution, mail) error {
		s.backlog.Add(-1)
		return nil
	})
	return err
}

// listen adds a cluster to the options.
func (s *service) listen(options *chronos.Options) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s.address = listener.Addr().String()
	all := []string{s.address}
	if s.Join != "" {
		all = append(all, s.Join)
		options.Node = "second"
	}
	discover := func(context.Context) ([]string, error) { return all, nil }
	options.Cluster = &chronos.Cluster{ID: "mails", Listener: listener, Replicas: 1, Discover: discover}
	return nil
}

// enqueue triggers mails as fast as they are sent, and prints how many Chronos has acknowledged.
func (s *service) enqueue(ctx context.Context) error {
	for next := s.From; next < s.To; {
		for s.backlog.Load()+batchSize > maxBacklog {
			time.Sleep(2 * time.Millisecond)
		}
		batch := make([]mail, min(batchSize, s.To-next))
		for i := range batch {
			batch[i] = s.mail(next + i)
		}
		s.backlog.Add(int64(len(batch)))
		items, err := s.queue.TriggerAll(ctx, batch, func(m mail) chronos.TriggerRequest {
			return chronos.TriggerRequest{Group: m.Customer, Key: m.ID}
		})
		if err != nil {
			return err
		}
		for _, x := range items {
			if x.Duplicate {
				s.backlog.Add(-1)
			}
		}
		next += len(batch)
		fmt.Println(acknowledgedLabel, next)
		if s.draining.Load() { // not before the first batch, which a killed service may have stored without a word
			break
		}
	}
	return nil
}

const acknowledgedLabel = "acknowledged"

func (s *service) obey(ctx context.Context, order string) (answer any, err error) {
	switch order {
	case "address":
		return s.address, nil
	case "backup":
		return "written", s.backUp(ctx)
	case "erase":
		return s.scheduler.Erase(ctx, leaver)
	case "drain":
		return "drained", s.drain(ctx)
	case "count":
		if err := s.scheduler.Sync(ctx); err != nil {
			return nil, err
		}
		return s.scheduler.CountExecutions(ctx, chronos.Query{Job: "mail", Status: []chronos.Status{chronos.StatusSucceeded}})
	}
	return nil, errors.New("no such order")
}

// backUp writes to a file, whose dirty pages count as the container's memory.
func (s *service) backUp(ctx context.Context) error {
	file, err := os.Create(s.Dir + ".backup")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if err := s.scheduler.Backup(ctx, file); err != nil {
		return err
	}
	return file.Sync()
}

// drain ends the enqueuing, and waits until all mails are finished.
func (s *service) drain(ctx context.Context) error {
	s.draining.Store(true)
	<-s.enqueued
	for {
		if left, err := s.countUnfinished(ctx); err != nil || left == 0 {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (s *service) countUnfinished(ctx context.Context) (int, error) {
	return s.scheduler.CountExecutions(ctx, chronos.Query{Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning}})
}
