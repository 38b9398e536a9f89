package jobs

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// growth makes a field of a Job as large as n says, unless it is a plain number or bool. How large
// it may be is decided by the validation of Put: see largest.
var growth = map[string]func(j *chronos.Job, n int){
	"ID": func(j *chronos.Job, n int) { j.ID = strings.Repeat("j", n) },
	"Schedule": func(j *chronos.Job, n int) { // has no limit of its own
		all := []chronos.Schedule{chronos.Every(time.Second)}
		for i := range min(n, 200) {
			all = append(all, chronos.At(rig.Epoch.AddDate(1, 0, i)))
		}
		j.Schedule = chronos.Union(all...)
	},
	"Handler":        func(j *chronos.Job, n int) { j.Handler, j.Webhook = strings.Repeat("h", n), nil },
	"Payload":        func(j *chronos.Job, n int) { j.Payload = make([]byte, n) },
	"Labels":         func(j *chronos.Job, n int) { j.Labels = labelsOf(n) },
	"Description":    func(j *chronos.Job, n int) { j.Description = strings.Repeat("d", n) },
	"Overlap":        func(j *chronos.Job, n int) { j.Overlap = rig.Overlaps[min(n, len(rig.Overlaps)-1)] },
	"TriggerOverlap": func(j *chronos.Job, n int) { j.TriggerOverlap = rig.Overlaps[min(n, len(rig.Overlaps)-1)] },
	"Follow.Job":     func(j *chronos.Job, n int) { j.Follow = chronos.Follow{Job: strings.Repeat("f", n)} },
	"Follow.Labels":  func(j *chronos.Job, n int) { j.Follow = chronos.Follow{Labels: labelsOf(n)} },
	"Follow.On":      func(j *chronos.Job, n int) { j.Follow = chronos.Follow{Job: "another", On: chronos.FollowAny} },
	"Follow.Each":    func(j *chronos.Job, n int) { j.Follow = chronos.Follow{Job: "another", Each: n > 0} },
	"Misfire":        func(j *chronos.Job, n int) { j.Misfire = rig.Misfires[min(n, len(rig.Misfires)-1)] },
	"Delivery":       func(j *chronos.Job, n int) { j.Delivery = chronos.AtMostOnce },
	"Note":           func(j *chronos.Job, n int) { j.Note = strings.Repeat("n", n) },

	"Batch.Size":    func(j *chronos.Job, n int) { batch(j).Size = n },
	"Batch.Wait":    func(j *chronos.Job, n int) { batch(j).Wait = time.Duration(n) },
	"Batch.ByGroup": func(j *chronos.Job, n int) { batch(j).ByGroup = n > 0 },

	"Retry.Multiplier": func(j *chronos.Job, n int) { j.Retry.Multiplier = float64(n) },
	"Retry.Max":        func(j *chronos.Job, n int) { j.Retry.Max = max(time.Second, time.Duration(n)) },

	"Placement.Labels":         func(j *chronos.Job, n int) { j.Placement.Labels = labelsOf(n) },
	"Concurrency.Key":          func(j *chronos.Job, n int) { j.Concurrency.Key = strings.Repeat("k", n) },
	"Concurrency.Limit":        func(j *chronos.Job, n int) { j.Concurrency = chronos.Concurrency{Key: "shared", Limit: n} },
	"Concurrency.Rate":         func(j *chronos.Job, n int) { j.Concurrency = chronos.Concurrency{Key: "rated", Rate: n} },
	"Concurrency.RatePerGroup": func(j *chronos.Job, n int) { j.Concurrency.RatePerGroup = n },
	"Concurrency.Per": func(j *chronos.Job, n int) {
		j.Concurrency = chronos.Concurrency{Key: "rated", Rate: 1_000, Per: max(time.Second, time.Duration(n))}
	},

	"Webhook.URL": func(j *chronos.Job, n int) {
		hook(j).URL = "http://example.com/" + strings.Repeat("u", max(0, n-len("http://example.com/")))
	},
	"Webhook.SecretURL": func(j *chronos.Job, n int) {
		hook(j).URL = ""
		j.Webhook.SecretURL = chronos.Secret("http://example.com/" + strings.Repeat("u", max(0, n-len("http://example.com/"))))
	},
	"Webhook.Method":        func(j *chronos.Job, n int) { hook(j).Method = strings.Repeat("M", n) },
	"Webhook.Headers":       func(j *chronos.Job, n int) { hook(j).Headers = headersOf[string]("Plain", n) },
	"Webhook.SecretHeaders": func(j *chronos.Job, n int) { hook(j).SecretHeaders = headersOf[chronos.Secret]("Secret", n) },
	"Webhook.BasicUser":     func(j *chronos.Job, n int) { hook(j).BasicUser = strings.Repeat("b", n) },
	"Webhook.BasicPassword": func(j *chronos.Job, n int) {
		hook(j).BasicUser, j.Webhook.BasicPassword = "b", chronos.Secret(strings.Repeat("p", n))
	},
	"Webhook.Bearer":          func(j *chronos.Job, n int) { hook(j).Bearer = chronos.Secret(strings.Repeat("t", n)) },
	"Webhook.Secrets":         func(j *chronos.Job, n int) { hook(j).Secrets = secretsOf(n) },
	"Webhook.SuccessCodes":    func(j *chronos.Job, n int) { hook(j).SuccessCodes = codesOf(200, n) },
	"Webhook.RetryCodes":      func(j *chronos.Job, n int) { hook(j).RetryCodes = codesOf(400, n) },
	"Webhook.MaxResponse":     func(j *chronos.Job, n int) { hook(j).MaxResponse = n },
	"Webhook.FollowRedirects": func(j *chronos.Job, n int) { hook(j).FollowRedirects = n },
	"Webhook.PauseOnGone":     func(j *chronos.Job, n int) { hook(j).PauseOnGone = n > 0 },
	"Webhook.ContentType":     func(j *chronos.Job, n int) { hook(j).ContentType = "text/" + strings.Repeat("c", n) },
}

func hook(j *chronos.Job) *chronos.Webhook {
	w := chronos.Webhook{URL: "http://example.com"}
	if j.Webhook != nil {
		w = *j.Webhook // a job that was copied has its own
	}
	j.Webhook, j.Handler = &w, ""
	return j.Webhook
}

func batch(j *chronos.Job) *chronos.Batch {
	j.Parallel = max(j.Parallel, 1) // a Batch needs it
	return &j.Batch
}

// labelsOf is n labels, as long as they may be.
func labelsOf(n int) map[string]string {
	out := map[string]string{}
	for i := range min(n, 1_000) {
		out[fmt.Sprintf("%064d", i)] = strings.Repeat("v", 256)
	}
	return out
}

func headersOf[V ~string](name string, n int) map[string]V {
	out := map[string]V{}
	for i := range min(n, 1_000) {
		out[fmt.Sprintf("X-%s-%d", name, i)] = V(strings.Repeat("v", 400))
	}
	return out
}

func secretsOf(n int) (out []chronos.Secret) {
	for i := range min(n, 1_000) {
		out = append(out, chronos.Secret("whsec_"+base64.StdEncoding.EncodeToString(slices.Repeat([]byte{byte(i)}, 64))))
	}
	return out
}

func codesOf(first, n int) (out []int) {
	for i := range min(n, 1_000) {
		out = append(out, first+i)
	}
	return out
}

// grow makes a field of a Job as large as n says; false if it does not know how.
func grow(j *chronos.Job, name string, n int) bool {
	if set := growth[name]; set != nil {
		set(j, n)
		return true
	}
	v := reflect.ValueOf(j).Elem()
	for part := range strings.SplitSeq(name, ".") {
		v = reflect.Indirect(v).FieldByName(part)
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(n > 0)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(n))
	default:
		return false
	}
	return true
}

// fields lists what a Job consists of, without what only reads and conditions set.
func fields(t *testing.T, of reflect.Type, prefix string) (out []string) {
	t.Helper()
	for f := range of.Fields() {
		name, typ := prefix+f.Name, f.Type
		if typ.Kind() == reflect.Pointer {
			typ = typ.Elem()
		}
		switch {
		case name == "Version" || name == "State":
		case typ.Kind() == reflect.Struct && growth[name] == nil:
			out = append(out, fields(t, typ, name+".")...)
		case !strings.HasPrefix(name, "Webhook.") && !grow(new(chronos.Job), name, 1), strings.HasPrefix(name, "Webhook.") && growth[name] == nil:
			t.Fatalf("Job.%s: say in growth how it becomes large", name)
		default:
			out = append(out, name)
		}
	}
	return out
}

// atLimits are jobs with each field at its limit: alone, and together with all others that it
// agrees with. Put says what the limits are.
func atLimits(t *testing.T, s *chronos.Scheduler) (jobs []chronos.Job) {
	t.Helper()
	base := chronos.Job{Schedule: chronos.Every(time.Second), Handler: "h"}
	names, limit := fields(t, reflect.TypeFor[chronos.Job](), ""), map[string]int{}
	for _, name := range names {
		job := base
		job.ID = strings.ReplaceAll(name, ".", "-") // a signed webhook's has no dots
		limit[name] = largest(t, s, job, name)
		grow(&job, name, limit[name])
		jobs = append(jobs, job)
	}
	together := func(id string, names []string) {
		job := base
		job.ID = id + strings.Repeat("j", limit["ID"]-len(id))
		for _, name := range names {
			next := job
			grow(&next, name, limit[name])
			if valid(t, s, next) { // else it excludes another one
				job = next
			}
		}
		jobs = append(jobs, job)
	}
	for i, overlap := range testlong.Size([]chronos.Overlap{chronos.OverlapQueue}, rig.Overlaps) {
		base.Overlap = overlap
		some := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "Overlap" || name == "ID" })
		together(fmt.Sprint("webhook-", i), some)
		some = slices.DeleteFunc(some, func(name string) bool { return strings.HasPrefix(name, "Webhook") })
		together(fmt.Sprint("handler-", i), some)
		slices.Reverse(some) // where two fields exclude each other, now the other one
		together(fmt.Sprint("reverse-", i), some)
	}
	return jobs
}

// valid reports whether Put takes a job.
func valid(t *testing.T, s *chronos.Scheduler, j chronos.Job) bool {
	_, _, err := s.Check(t.Context(), j)
	return err == nil
}

// largest is how large Put lets a field of a job be.
func largest(t *testing.T, s *chronos.Scheduler, job chronos.Job, name string) int {
	t.Helper()
	fits := func(n int) bool {
		j := job
		grow(&j, name, n)
		return valid(t, s, j)
	}
	low := 1
	for !fits(low) { // a URL has a least length, and Expires a least duration
		if low *= 2; low > 1<<20 {
			t.Fatalf("Put takes no Job.%s", name)
		}
	}
	high := math.MaxInt
	if !fits(1 << 20) { // texts: do not try them at any length
		high = 1 << 20
	}
	for low < high {
		if n := high - (high-low)/2; fits(n) {
			low = n
		} else {
			high = n - 1
		}
	}
	return low
}

// useAll has jobs at their limits fire, and does to each what callers can, with requests that are at
// their limits, too.
func useAll(t *testing.T, s *chronos.Scheduler, jobs []chronos.Job) {
	t.Helper()
	ctx := chronos.WithActor(t.Context(), strings.Repeat("a", 256))
	note, key := strings.Repeat("n", 1<<10), strings.Repeat("k", 256)
	must := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	for _, job := range jobs {
		_, err := s.Put(ctx, job)
		must("Put "+job.ID, err)
	}
	time.Sleep(2500 * time.Millisecond)
	for _, job := range jobs {
		x, err := s.Trigger(ctx, job.ID, chronos.TriggerRequest{Key: key, Payload: make([]byte, 256<<10), Note: note})
		if !job.Placement.EveryNode || !errors.Is(err, chronos.ErrConflict) { // there may be no such node
			must("Trigger "+job.ID, err)
			must("Cancel "+x.ID, s.Cancel(ctx, x.ID))
		}
		_, err = s.Backfill(ctx, job.ID, chronos.BackfillRequest{From: time.Now().Add(-3 * time.Second), To: time.Now(), Key: key, Note: note})
		must("Backfill "+job.ID, err)
		must("Pause "+job.ID, s.Pause(ctx, job.ID, note))
		must("Resume "+job.ID, s.Resume(ctx, job.ID))
		job.Priority--
		_, err = s.Put(ctx, job)
		must("edit of "+job.ID, err)
	}
	lock, err := s.TryLock(ctx, strings.Repeat("l", 128))
	must("TryLock", err)
	must("Unlock", lock.Unlock(ctx))
	time.Sleep(2 * time.Second)
}

// wantAll checks that every job goes on, and that nothing is wrong.
func wantAll(t *testing.T, s *chronos.Scheduler, jobs []chronos.Job, since time.Time) {
	t.Helper()
	if st := s.Status(); st.Err != nil || len(st.Trouble) > 0 {
		t.Fatalf("%v, in trouble: %v", st.Err, st.Trouble)
	}
	for _, job := range jobs {
		got, err := s.Get(t.Context(), job.ID)
		if err != nil || got.State.LastDue.Before(since) {
			t.Errorf("%s was last due at %v, not after %v: %v", job.ID, got.State.LastDue, since, err)
		}
	}
}

// handlersOf are the handlers that jobs call.
func handlersOf(jobs []chronos.Job) (out []string) {
	for _, job := range jobs {
		if job.Handler != "" && !slices.Contains(out, job.Handler) {
			out = append(out, job.Handler)
		}
	}
	return out
}

func accept(_ int, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }

// TestLimitsOnOneNode: whatever Put takes is fired, triggered, edited, and there after a restart. What asks
// for labels that no node has waits until there is one.
func TestLimitsOnOneNode(t *testing.T) {
	t.Parallel()
	rc := rig.NewReceiver(accept)
	rig.InMemoryWith(t, chronos.Options{Dir: t.TempDir(), Node: strings.Repeat("n", 128)}, func(o *chronos.Options) { o.Client = rc.Start() }, func(r *rig.Node) {
		t := r.T // of the bubble
		defer rc.Stop()
		jobs := atLimits(t, r.Scheduler)
		for _, name := range handlersOf(jobs) {
			r.MustHandleAs(name, rig.Succeed)
		}
		r.Start()
		useAll(t, r.Scheduler, jobs)
		wantAll(t, r.Scheduler, jobs, time.Now().Add(-2*time.Second))

		for _, labels := range testlong.Size([]map[string]string{labelsOf(32)}, []map[string]string{nil, labelsOf(32)}) {
			r.Opts.Labels = labels
			r.StopFor(time.Minute)
			for _, name := range handlersOf(jobs) {
				r.MustHandleAs(name, rig.Succeed)
			}
			r.Start()
			time.Sleep(5 * time.Second)
			wantAll(t, r.Scheduler, jobs, time.Now().Add(-2*time.Second))
		}
		called := map[string]bool{}
		for _, x := range r.Calls() {
			called[x.Job] = true
		}
		for _, job := range jobs {
			if job.Webhook == nil && !called[job.ID] {
				t.Errorf("%s has never run", job.ID)
			}
		}
		for _, b := range r.Status().Waiting {
			if b.Key == "" { // places of a key may be taken at this moment
				t.Errorf("%+v", b)
			}
		}
	})
}

// TestLimitsOnThreeNodes: the same in a cluster. All nodes restart at once, and have nothing but the
// log to rebuild their states from.
func TestLimitsOnThreeNodes(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	synctest.Test(t, func(t *testing.T) {
		rc := rig.NewReceiver(accept)
		client := rc.Start()
		defer rc.Stop()
		long := strings.Repeat("n", 127)
		c := rig.NewCluster(t, long+"a", long+"b", long+"c")
		c.Change = func(o *chronos.Options) { o.Client = client }
		c.Open(c.Names...)
		defer c.CloseAll()
		jobs := atLimits(t, c.LeaderNode())
		for _, name := range c.Names {
			c.Run(name, handlersOf(jobs)...)
		}
		useAll(t, c.LeaderNode(), jobs)
		wantAll(t, c.LeaderNode(), jobs, time.Now().Add(-2*time.Second))

		c.Kill(c.Names...)
		c.Labels = map[string]map[string]string{}
		for _, name := range c.Names {
			c.Labels[name] = labelsOf(32)
			if err := os.RemoveAll(filepath.Join(c.Dir, name, "state")); err != nil {
				t.Fatal(err)
			}
		}
		c.Open(c.Names...)
		for _, name := range c.Names {
			c.Run(name, handlersOf(jobs)...)
		}
		time.Sleep(10 * time.Second)
		wantAll(t, c.LeaderNode(), jobs, time.Now().Add(-2*time.Second))
		called := map[string]bool{}
		for _, s := range c.Starts() {
			called[s.Job] = true
		}
		for _, job := range jobs {
			if job.Webhook == nil && !called[job.ID] {
				t.Errorf("%s has never run", job.ID)
			}
		}
	})
}

// limitRow is a row of docs/limits.md: a field of a Job, and the largest value that Put takes.
var limitRow = regexp.MustCompile("(?m)^\\| `([\\w.]+)` \\| ([\\d,]*\\d)( KiB)?\\b")

// TestLimitsInDocs: Put takes what docs/limits.md says, and not more.
func TestLimitsInDocs(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## A job\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := limitRow.FindAllStringSubmatch(section, -1)
	if want := strings.Count(section, "\n| `"); len(rows) < 10 || len(rows) != want {
		t.Fatalf("%d of %d rows have a maximum", len(rows), want)
	}
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, row := range rows {
			want, err := strconv.Atoi(strings.ReplaceAll(row[2], ",", ""))
			if err != nil {
				t.Fatal(err)
			}
			if row[3] != "" {
				want <<= 10
			}
			job := chronos.Job{ID: "limits", Schedule: chronos.Every(time.Second), Handler: "h"}
			if got := largest(t, r.Scheduler, job, row[1]); got != want {
				t.Errorf("Put takes a Job.%s of up to %d, and the page says %d", row[1], got, want)
			}
		}
	})
}
