package drill

import (
	"flag"
	"fmt"
	"testing"
	"time"
)

var losses = flag.Int("losses", 0, "how often TestDrill loses the cluster; 0 skips it")

// TestDrill kills three ephemeral nodes under load, deletes their disks, and starts three new ones. All that was
// acknowledged before the last backup is there, its queued work runs, and no item runs twice that must not.
func TestDrill(t *testing.T) {
	if *losses == 0 {
		t.Skip("make drill runs it")
	}
	d := newDrill(t)
	nodes := d.start(0, 3, "cluster0")
	d.awaitReady(nodes)
	for loss := 1; loss <= *losses; loss++ {
		d.set(loadFile, true)
		d.awaitSavedWork(nodes, 150)
		time.Sleep(time.Duration(loss) * 337 * time.Millisecond % (2 * time.Second)) // another moment of the backups' cycle
		d.lose(nodes)
		d.set(loadFile, false)
		queued := d.queued()
		if queued == 0 {
			t.Fatal("nothing was queued: the drill proves nothing")
		}
		began := time.Now()
		nodes = d.start(loss, 3, fmt.Sprint("cluster", loss))
		d.awaitReady(nodes)
		t.Logf("loss %d: %d items were queued; the new cluster took %.1f s", loss, queued, time.Since(began).Seconds())
		d.await("the queued work", func() bool { return d.queued() == 0 })
	}
	d.finish(nodes, *losses)
}
