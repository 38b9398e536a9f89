package browsertest

import "testing"

func TestNothingIsCurrentWithoutAMajority(t *testing.T) {
	b := newBrowser(t)
	w := newWorld(t)
	survivor := w.follower()
	b.open(w.url(survivor), "cluster")
	b.has(".node", "up to date")
	for _, name := range names {
		if name != survivor {
			w.kill(name)
		}
	}
	b.has("#stale", "This is not current")
	b.wait("[...document.querySelectorAll('.node')].filter((e) => /state unknown|unschedulable|lease expired/.test(e.innerText)).length >= 2")
	for _, text := range []string{"up to date", "voter", "slots in use"} {
		b.lacks(".node", text)
	}
	b.lacks(".tiles", "on 3 nodes")
	b.keep("stale-light")
	b.visit("")
	b.has("#attention [data-code=no-leader]", survivor)
	b.lacks("main", "nodes up")
	b.visit("executions")
	b.has("#stale", survivor)
	b.quiet()
}
