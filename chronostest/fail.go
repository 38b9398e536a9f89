package chronostest

import (
	"slices"
	"testing/synctest"
)

// mustBeUp returns the named node, and ends the test if it is unknown or down.
func (k *Kit) mustBeUp(name string) *node {
	k.tb.Helper()
	n := k.known(name)
	if n.s == nil {
		k.tb.Fatalf("chronostest: %s is down; Restart it first", name)
	}
	return n
}

func (k *Kit) known(name string) *node {
	k.tb.Helper()
	n := k.nodes[name]
	if n == nil {
		k.tb.Fatalf("chronostest: there is no node %q; there are %q", name, k.names)
	}
	return n
}

// Stop stops a node as a deployment does: its handlers have DrainTimeout of virtual time to
// finish, then it is closed. The test fails if Run or Close returns an error.
//
// A single scheduler in memory is not closed, because it would lose its state. Only its Run
// ends, and nothing is due until Restart.
func (k *Kit) Stop(name string) {
	k.tb.Helper()
	n := k.mustBeUp(name)
	err := n.stopRun()
	if err == nil && n.dir != "" {
		err = n.close(len(k.names) == 1)
	}
	if err != nil {
		k.tb.Errorf("chronostest: Stop: %v", err)
	}
	synctest.Wait()
}

// Kill ends a node like kill -9. It is disconnected at once, and Restart finds only what is in
// its directory at this moment. A goroutine cannot be killed, so the contexts of its handlers
// end with the cause ErrStopping, and their results are lost. A single scheduler must be OnDisk.
func (k *Kit) Kill(name string) {
	k.tb.Helper()
	n := k.mustBeUp(name)
	if n.dir == "" {
		k.tb.Fatal("chronostest: Kill: a scheduler in memory would forget everything; set Options.OnDisk")
	}
	k.net.Isolate(n.addr)
	dir, err := n.copyDir()
	if err != nil {
		k.tb.Fatalf("chronostest: Kill: copying the directory of %s: %v", name, err)
	}
	dead := *n
	k.killed.Go(func() {
		dead.cancelRun() // or it would take attempts and give them back for as long as a handler has not returned
		dead.process.Kill()
		_ = dead.close(false) // a killed process reports no errors
	})
	n.s = nil
	n.runResult = nil
	n.dir = dir
	n.cut = false
	synctest.Wait()
}

// Restart opens the directory of a stopped or killed node, calls Options.Define and Declare, and runs the
// scheduler. It fails the test if the cluster has no majority after a minute of virtual time. To
// start several nodes at once, use RestartAll.
func (k *Kit) Restart(name string) {
	k.tb.Helper()
	n := k.known(name)
	switch {
	case n.runResult != nil:
		k.tb.Fatalf("chronostest: Restart: %s is up; Stop or Kill it first", name)
	case n.s != nil: // in memory
		k.run(n)
		synctest.Wait()
	default:
		k.startNodes(name)
	}
}

// RestartAll restarts all nodes that are down, at the same time.
func (k *Kit) RestartAll() {
	k.tb.Helper()
	if n := k.nodes[k.names[0]]; n.s != nil && n.runResult == nil { // a single scheduler in memory, which Stop leaves open
		k.Restart(n.name)
		return
	}
	down := slices.DeleteFunc(slices.Clone(k.names), func(name string) bool { return k.nodes[name].s != nil })
	k.startNodes(down...)
}

// CutOff disconnects a node of a cluster from the network. The node keeps running. It cancels
// its attempts before its lease (Cluster.Lease) expires, and the others take over.
func (k *Kit) CutOff(name string) {
	k.tb.Helper()
	n := k.member("CutOff", name)
	n.cut = true
	k.net.Isolate(n.addr)
}

// Reconnect ends a CutOff.
func (k *Kit) Reconnect(name string) {
	k.tb.Helper()
	n := k.member("Reconnect", name)
	n.cut = false
	k.net.Join(n.addr)
}

func (k *Kit) member(what, name string) *node {
	k.tb.Helper()
	n := k.mustBeUp(name)
	if len(k.names) == 1 {
		k.tb.Fatalf("chronostest: %s: a single scheduler has no network; set Options.Nodes", what)
	}
	return n
}
