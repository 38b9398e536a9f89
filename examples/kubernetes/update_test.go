package main

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/pipenet"
)

// controller takes the steps that Kubernetes documents for a StatefulSet.
type controller struct {
	t        *testing.T
	dns      *dns
	configs  []config
	ordered  bool // OrderedReady, else Parallel
	revision int  // that the pods are to have

	pods    []*pod // nil: does not exist
	has     []int  // the revision of each
	crashed []bool // exists, and its container does not run
}

func newController(t *testing.T, m *manifests) *controller {
	c := &controller{t: t, dns: &dns{addrs: map[string]string{}, pipes: &pipenet.Network{}}, configs: configsOf(t, m), ordered: m.set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement}
	c.pods, c.has, c.crashed = make([]*pod, len(c.configs)), make([]int, len(c.configs)), make([]bool, len(c.configs))
	return c
}

func (c *controller) ready(i int) bool {
	if c.pods[i] == nil || c.crashed[i] {
		return false
	}
	synctest.Wait() // for the messages on their way, such as that of a new leader
	code, _ := c.pods[i].ask(c.t, "/readyz")
	return code == http.StatusOK
}

func (c *controller) create(i int) { c.pods[i], c.has[i] = start(c.t, c.dns, c.configs[i]), c.revision }

// stop ends a pod's container.
func (c *controller) stop(i int) {
	c.pods[i].stop()
	if err := <-c.pods[i].done; err != nil {
		c.t.Errorf("pod %d: %v", i, err)
	}
}

// step does one thing, and answers with the pod that it deleted, -1 if none.
func (c *controller) step() int {
	for i := range c.pods {
		if c.pods[i] == nil {
			c.create(i)
			if c.ordered {
				return -1
			}
		}
		if c.ordered && !c.ready(i) {
			return -1
		}
	}
	for i := len(c.pods) - 1; i >= 0; i-- {
		if c.has[i] != c.revision {
			c.stop(i)
			for _, p := range c.configs[i].peers {
				if p.Node == c.configs[i].name {
					c.dns.remove(p.Addr)
				}
			}
			c.pods[i] = nil
			return i
		}
		if !c.ready(i) {
			return -1
		}
	}
	return -1
}

// until takes steps until all pods are ready and have the revision.
func (c *controller) until(check func()) {
	for {
		c.step()
		check()
		done := true
		for i := range c.pods {
			done = done && c.has[i] == c.revision && c.ready(i)
		}
		if done {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// An update that begins while a pod is down waits for it: the others keep the majority.
// The clock is simulated: on the real one, a busy machine causes elections, in which no pod is ready.
func TestUpdateWhileAPodIsDown(t *testing.T) { synctest.Test(t, updateWhileAPodIsDown) }

func updateWhileAPodIsDown(t *testing.T) {
	c := newController(t, read(t))
	c.until(func() {}) // one pod after the other, from nothing

	c.stop(0)
	c.crashed[0] = true
	c.revision++
	for range 20 {
		if i := c.step(); i >= 0 {
			t.Fatalf("pod %d was deleted while pod 0 was down", i)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if _, err := c.pods[1].scheduler.Load().Put(ctx, chronos.Job{ID: "more", Handler: "report", Schedule: chronos.Every(time.Hour)}); err != nil {
		t.Errorf("two of three pods: %v", err)
	}

	old := c.has[0]
	c.create(0) // the kubelet starts the container again
	c.has[0], c.crashed[0] = old, false
	c.until(func() {
		missing := 0
		for i := range c.pods {
			if !c.ready(i) {
				missing++
			}
		}
		if missing > 1 {
			t.Errorf("%d pods are down at once", missing)
		}
	})
	for i := range c.pods {
		c.pods[i].stop()
	}
	for i := range c.pods {
		if err := <-c.pods[i].done; err != nil {
			t.Errorf("pod %d: %v", i, err)
		}
	}
}
