package workflows

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// notes has what handlers have seen.
type notes struct {
	mu  sync.Mutex
	all []string
}

func (n *notes) add(text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.all = append(n.all, text)
}

// take returns the notes since its last call, sorted.
func (n *notes) take() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := n.all
	n.all = nil
	slices.Sort(all)
	return all
}

func (n *notes) want(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	if got := n.take(); !slices.Equal(got, want) {
		t.Errorf("the handlers have noted %q, want %q", strings.Join(got, ", "), strings.Join(want, ", "))
	}
}

func trigger[T any](t *testing.T, job *chronos.TypedJob[T], payload T, req chronos.TriggerRequest) (id string) {
	t.Helper()
	x, err := job.Trigger(context.Background(), payload, req)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return x.ID
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func wantStatus(r *rig.Node, id string, want chronos.Status) chronos.Execution {
	r.T.Helper()
	synctest.Wait()
	x := r.MustExecution(id)
	if x.Status != want {
		r.T.Errorf("%s is %s (%s), want %s", id, x.Status, x.Error, want)
	}
	return x
}

func redrive(r *rig.Node, id string, opts chronos.RedriveOptions) {
	r.T.Helper()
	_, err := r.RedriveWith(r.Ctx, id, opts)
	r.Must(err)
	synctest.Wait()
}

func count(r *rig.Node, q chronos.Query) int {
	r.T.Helper()
	synctest.Wait()
	n, err := r.CountExecutions(r.Ctx, q)
	r.Must(err)
	return n
}

func wantCount(r *rig.Node, q chronos.Query, want int) {
	r.T.Helper()
	if n := count(r, q); n != want {
		r.T.Errorf("%d executions match %+v, want %d", n, q, want)
	}
}

func withStatus(q chronos.Query, status ...chronos.Status) chronos.Query {
	q.Status = status
	return q
}
