package raftfsm

import "time"

// oneSyncRetry is how long the log keeps two syncs after the state could not be flushed, as on a full disk.
const oneSyncRetry = 3 * time.Second

// noteLevel tells useOneSync when this node has applied Level10.
func (n *Node) noteLevel() {
	if n.Level() >= Level10 {
		n.levelReached()
	}
}

// useOneSync lets the log take one sync for each append, once reached is closed. The previous release cannot repair such
// a log after a power cut. So the state goes to disk first, with the feature level that makes that release refuse it.
func (n *Node) useOneSync(reached <-chan struct{}) {
	if !n.logs.CanSaveSync() {
		return
	}
	n.noteLevel()
	select {
	case <-reached:
	case <-n.closing:
		return
	}
	for n.st.Flush() != nil { // the store reports the cause
		if n.sleep(n.lifetime, oneSyncRetry) != nil {
			return
		}
	}
	_ = n.logs.UseOneSync() // an error stops the node
}
