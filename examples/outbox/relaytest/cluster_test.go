package relaytest

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/outbox"
)

// onCluster runs a test on a fake clock, with three nodes, SQLite, and a relay on one of the nodes.
func onCluster(t *testing.T, relayOn func(*rig.Cluster) string, test func(p *service, c *rig.Cluster)) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		p := &service{T: t, database: database{dialect: outbox.SQLite, driver: "sqlite"}, table: "chronos_outbox", log: &rig.SafeBuffer{}, s: c.Nodes[relayOn(c)]}
		p.db = p.open("file:" + filepath.Join(t.TempDir(), "shop.db") + "?_pragma=synchronous(off)")
		p.db.SetMaxOpenConns(1)
		var err error
		p.box, err = outbox.New(t.Context(), p.db, p.options())
		p.must(err)
		ctx, stop := context.WithCancel(t.Context())
		var relay sync.WaitGroup
		relay.Go(func() { p.want("Run", p.box.Run(ctx, p.s), nil) })
		defer relay.Wait()
		defer stop()
		test(p, c)
	})
}

func TestHealthyServiceIsQuietAndPrompt(t *testing.T) {
	onCluster(t, (*rig.Cluster).Follower, func(p *service, c *rig.Cluster) {
		p.commit("mail", "a0") // before its job, as at a first start
		time.Sleep(time.Second)
		p.put(mail)
		time.Sleep(time.Second)
		for _, note := range numbered("b", 20) {
			p.commit("mail", note)
			time.Sleep(137 * time.Millisecond)
			p.want("rows", p.backlog().Rows, 0)
		}
		c.Kill(c.Leader())
		p.commit("mail", "a1")
		time.Sleep(time.Minute)
		p.want("items", p.notes("mail"), "a0 a1 "+strings.Join(numbered("b", 20), " "))
		p.want("log", p.log, "")
	})
}

func TestBadDaysOfTheScheduler(t *testing.T) {
	full := rig.FullDisks(t)
	for name, begin := range map[string]func(c *rig.Cluster) (end func()){
		"no leader": func(c *rig.Cluster) func() {
			own := c.Follower()
			others := slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return name == own })
			c.Kill(others...)
			return func() { c.Open(others...) }
		},
		"disk": func(c *rig.Cluster) func() {
			own := c.Follower()
			full.Store(&own)
			return func() { full.Store(nil) }
		},
	} {
		onCluster(t, (*rig.Cluster).Follower, func(p *service, c *rig.Cluster) {
			p.put(mail)
			end := begin(c)
			time.Sleep(10 * time.Second)
			notes := numbered("a", 100)
			for _, note := range notes {
				p.commit("mail", note)
				time.Sleep(time.Second)
			}
			time.Sleep(10 * time.Second)
			p.want(name, p.backlog(), outbox.Backlog{Rows: 100, Held: 100, Age: 110 * time.Second})
			end()
			for _, note := range numbered("a-", 1000) { // the group stays busy
				p.commit("mail", note)
				notes = append(notes, note)
				time.Sleep(20 * time.Millisecond)
			}
			p.want(name+": held rows", p.backlog().Held, 0)
			time.Sleep(2 * time.Second)
			p.want(name+": items", p.notes("mail"), strings.Join(notes, " "))
			lines := strings.Split(strings.TrimSpace(p.log.String()), "\n")
			if len(lines) != 2 || !strings.Contains(lines[0], "does not store rows") || !strings.Contains(lines[1], "are gone") {
				t.Errorf("%s: the log has\n%s", name, p.log)
			}
		})
	}
}

// The scheduler refuses each such row only after seconds, in which it waits for the member's upgrade. The rows stay.
func TestRowsThatAnOlderMemberCannotTake(t *testing.T) {
	next := rig.PlayNext(t)
	next.Install("a", "b")
	onCluster(t, func(*rig.Cluster) string { return "a" }, func(p *service, c *rig.Cluster) {
		p.put(mail)
		next.Require("TriggerRequest.Future")
		p.commitRequests("mail", make([]chronos.TriggerRequest, 50)...)
		time.Sleep(15 * time.Second)
		p.want("rows", p.backlog().Rows, 50)
		c.Close("c")
		next.Install("c")
		c.Open("c")
		time.Sleep(20 * time.Second)
		p.want("after the upgrade", len(p.items("mail")), 50)
	})
}
