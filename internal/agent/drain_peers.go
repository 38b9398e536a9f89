package agent

import (
	"context"
	"time"
)

const (
	// peersCheckEvery is how often a node looks whether the others have finished.
	peersCheckEvery = 50 * time.Millisecond
	// peersLearnDelay is how long it stays after that, because the others learn a little later that
	// their results are committed.
	peersLearnDelay = 250 * time.Millisecond
)

// awaitPeers keeps this node in the cluster while others need its vote. When several nodes stop at
// once, the results of the last ones need a majority. If onlyStopping is true, it waits only for
// nodes that stop, too. The others may never be idle.
func (a *Agent) awaitPeers(ctx context.Context, onlyStopping bool) {
	for waited := false; a.Alive(); waited = true {
		needed, pause := a.neededByPeers(onlyStopping), peersCheckEvery
		if !needed {
			if !waited {
				return
			}
			pause = peersLearnDelay // one last wait, until they know that their results are committed
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		case <-a.node.Stopped():
			return
		}
		if !needed {
			return
		}
	}
}

// neededByPeers reports whether another node runs attempts whose results could not be committed
// without this node, because too few voters stay. With onlyStopping, only the attempts of nodes that
// are stopping count.
func (a *Agent) neededByPeers(onlyStopping bool) bool {
	voters := a.node.Voters()
	if !voters[a.cfg.Name] {
		return false
	}
	votes, staying, busy := 0, 0, false
	for _, vote := range voters {
		if vote {
			votes++
		}
	}
	for node, sess := range a.Sessions() {
		if node == a.cfg.Name || sess.Expired || sess.Held { // Held: it misses lease renewals
			continue
		}
		if voters[node] && sess.Capacity > 0 {
			staying++
		}
		if stopping := sess.Capacity == 0; stopping || !onlyStopping {
			busy = busy || a.node.Load(node, sess.Incarnation) > 0
		}
	}
	majorityStays := staying > votes/2
	return busy && !majorityStays
}
