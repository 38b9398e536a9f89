package chronoshttp

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

const (
	recoverPath = base + "/cluster:recover"
	membersPath = base + "/cluster/members/"
)

// changingMembers returns a rig for a node that allows both changes of the members.
func changingMembers(t *testing.T, c *testrig.Cluster, node string) *rig {
	r := on(t, c.Nodes[node], anybody)
	r.h.config.AllowRecover, r.h.config.AllowRemoveMember = true, true
	return r
}

func TestRecoverAndRemove(t *testing.T) {
	testrig.InCluster(t, []string{"a", "b", "c", "d"}, func(t *testing.T, c *testrig.Cluster) {
		r := changingMembers(t, c, "b")
		r.call("POST", recoverPath, nil).problem(http.StatusConflict, codeConflict, "")
		r.call("DELETE", membersPath+"x", nil).problem(http.StatusNotFound, codeNotFound, "")
		c.Kill("c", "d")
		time.Sleep(time.Second)
		r.call("DELETE", membersPath+"c", nil).problem(http.StatusServiceUnavailable, codeNoLeader, "")

		var plan, done apijson.Recovery
		r.call("POST", recoverPath, nil).want(http.StatusOK).into(&plan)
		if plan.Done || plan.NewestWrite.IsZero() || !slices.Equal(plan.Survivors, []string{"a", "b"}) || plan.Leader != "a" ||
			!slices.Equal(plan.Lost, []apijson.LostNode{{Node: "c", Reason: "it does not answer"}, {Node: "d", Reason: "it does not answer"}}) {
			t.Errorf("%+v", plan)
		}
		r.call("POST", recoverPath, `{"confirm": true}`).problem(http.StatusBadRequest, codeInvalid, "")
		r.call("POST", recoverPath, apijson.Recover{Confirmation: "yes"}).problem(http.StatusConflict, codeConflict, "")
		r.call("POST", recoverPath, apijson.Recover{Confirmation: plan.Confirmation}).want(http.StatusOK).into(&done)
		equal(t, "done", done.Done, true)

		time.Sleep(3 * time.Second)
		r = changingMembers(t, c, "a")
		r.call("DELETE", membersPath+"b", nil).want(http.StatusNoContent)
		if p := r.call("DELETE", membersPath+"a", nil).problem(http.StatusBadRequest, codeInvalid, "node"); !strings.Contains(p.Detail, "last one that votes") {
			t.Errorf("%+v", p)
		}
	})
}

func TestNodeWithoutALeaderSendsItsStateOnlyIfAsked(t *testing.T) {
	testrig.InCluster(t, []string{"a", "b"}, func(t *testing.T, c *testrig.Cluster) {
		r := on(t, c.Nodes["a"], anybody)
		r.get(base + "/backup?own_state=true").want(http.StatusForbidden)
		r.h.config.AllowBackup = true
		markOf := func(query string, status int) string {
			return r.get(base + "/backup" + query).want(status).header.Get(withoutLeaderHeader)
		}
		equal(t, "mark of a current backup", markOf("", http.StatusOK), "")
		c.Kill("b")
		equal(t, "mark of a refusal", markOf("", http.StatusServiceUnavailable), "")
		refusal := r.get(base+"/backup?own_state=false").problem(http.StatusServiceUnavailable, codeNoLeader, "")
		if !strings.Contains(refusal.Detail, "own_state=true") {
			t.Errorf("the refusal does not say how to save the node's state: %s", refusal.Detail)
		}
		equal(t, "mark of the own state", markOf("?own_state=true", http.StatusOK), "true")
	})
}

// An Authorize that allows everything may be older than these actions. One that is limited to some jobs allows
// requests without a job.
func TestChangesOfTheMembersAreOffByDefault(t *testing.T) {
	someJobs := func(_ *http.Request, a Access) (string, error) {
		if a.Job == AllJobs {
			return "", errors.New("not yours")
		}
		return "ann", nil
	}
	open(t, func(t *testing.T, r *rig) {
		for _, allowed := range [][2]bool{{false, false}, {true, false}, {false, true}} {
			r.h.config.AllowRecover, r.h.config.AllowRemoveMember = allowed[0], allowed[1]
			var offered sessionJSON
			r.get(base + "/session").into(&offered)
			for i, rt := range memberRoutes {
				path := strings.Replace(rt.path, "{id}", "a", 1)
				got := r.call(rt.method, path, nil)
				if refused := got.status == http.StatusForbidden && strings.Contains(string(got.body), "Config.AllowRe"); refused == allowed[i] {
					t.Errorf("%s with %v: %d %s", rt.name, allowed, got.status, got.body)
				}
				equal(t, "offered "+rt.name, slices.Contains(offered.Actions, rt.action), allowed[i])
				r.as(someJobs).call(rt.method, path, nil).problem(http.StatusForbidden, codeForbidden, "")
			}
		}
	})
}

// deadlineWriter refuses an answer after its deadline, as a connection does.
type deadlineWriter struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (w *deadlineWriter) SetWriteDeadline(at time.Time) error {
	w.deadline = at
	return nil
}

func (w *deadlineWriter) WriteHeader(status int) {
	if w.deadline.IsZero() || time.Now().Before(w.deadline) {
		w.ResponseRecorder.WriteHeader(status)
	}
}

// Both calls wait for silent nodes for longer than many servers allow.
func TestChangesOfTheMembersOutlastAWriteTimeout(t *testing.T) {
	testrig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *testrig.Cluster) {
		c.Kill("c")
		for _, rt := range memberRoutes {
			w := &deadlineWriter{httptest.NewRecorder(), time.Now().Add(time.Second)}
			changingMembers(t, c, "a").h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), rt.method, strings.Replace(rt.path, "{id}", "b", 1), nil))
			equal(t, rt.name, w.Code, http.StatusConflict)
			equal(t, "a caller who does not read is dropped", w.deadline.IsZero(), false)
		}
	})
}
