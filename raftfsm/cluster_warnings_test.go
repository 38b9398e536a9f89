package raftfsm

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

func TestWhoLacksASpareVoter(t *testing.T) {
	for _, c := range []struct {
		live, silent, wanted int
		warns                bool
	}{
		{1, 0, 0, false}, {1, 0, 1, false}, {1, 0, 2, false}, {2, 0, 2, false}, {3, 0, 3, false}, {3, 0, 1, false}, {4, 1, 5, false}, {3, 0, 5, false},
		{1, 0, 3, true}, {2, 0, 3, true}, {2, 0, 1, true}, {2, 1, 3, true}, {2, 1, 2, true}, {3, 1, 3, true}, {3, 2, 5, true},
	} {
		w := noSpareWarning(make([]string, c.live), make([]string, c.silent), c.wanted)
		if (w != nil) != c.warns || w != nil && len(w.Nodes) != c.silent {
			t.Errorf("%+v: got %+v", c, w)
		}
	}
}

func TestWarningOfTheLastVoter(t *testing.T) {
	if w := noSpareWarning([]string{"a"}, nil, 3); !strings.HasPrefix(w.Problem, "only 1 of at least 3 voters is left") {
		t.Error(w.Problem)
	}
}

func TestAdvice(t *testing.T) {
	voters := []string{"a", "b", "c"}
	member := func(node, leader string) peerOutlook {
		return peerOutlook{node: node, answered: true, outlook: outlook{Leader: leader, Voters: voters}}
	}
	empty := func(node string) peerOutlook { return peerOutlook{node: node, answered: true} }
	frozen := func(node string) peerOutlook { return peerOutlook{node: node} }
	down := func(node string) peerOutlook { return peerOutlook{node: node, err: errors.New("refused")} }
	refuses := func(err error) []peerOutlook { return []peerOutlook{down("b"), {node: "c", addr: "there", err: err}} }
	for name, c := range map[string]struct {
		self  string
		own   outlook
		peers []peerOutlook
		want  string // how the advice begins
	}{
		"an election":                 {"x", outlook{}, []peerOutlook{member("a", ""), member("b", "")}, ""},
		"an election with this node":  {"a", outlook{Voters: voters}, []peerOutlook{member("b", ""), down("c")}, "start the nodes"},
		"a leader with few followers": {"x", outlook{}, []peerOutlook{member("a", "a")}, ""},
		"this node leads":             {"a", outlook{Voters: voters, Leader: "a"}, []peerOutlook{member("b", "a")}, ""},
		"a new cluster":               {"a", outlook{}, []peerOutlook{empty("b"), down("c")}, "start the nodes"},
		"replaced disks":              {"b", outlook{}, []peerOutlook{member("a", ""), empty("c")}, `the cluster has no majority without "b", "c"`},
		"half of four":                {"a", outlook{Voters: append([]string{"d"}, voters...)}, []peerOutlook{member("b", "")}, `the cluster has no majority without "d", "c"`},
		"a wrong secret":              {"a", outlook{Voters: voters}, refuses(&mesh.SecretError{}), "the node at there has other secrets"},
		"a wrong ID":                  {"a", outlook{}, refuses(mesh.ErrCluster), `other nodes answer in place of "c": correct Cluster.ID`},
		"a foreign address":           {"a", outlook{}, refuses(mesh.ErrIdentity), `other nodes answer in place of "c"`},
		"a reused address":            {"a", outlook{Voters: voters}, refuses(mesh.ErrNode), `other nodes answer in place of "c": correct Cluster.ID or the addresses; if those are right, the cluster has no majority`},
		"a frozen node":               {"x", outlook{}, []peerOutlook{frozen("a")}, `run "chronos status"`},
		"a frozen voter":              {"a", outlook{Voters: voters}, []peerOutlook{frozen("b"), down("c")}, "start the nodes"},
		"an undiscovered leader":      {"x", outlook{}, []peerOutlook{member("a", "c"), member("b", "")}, `the leader "c" is alive`},
	} {
		got := situation{self: c.self, hasLog: c.own.Voters != nil, own: c.own, peers: c.peers}.advice()
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestLeaderHandsOverOnlyToAMajority(t *testing.T) {
	blocked := func(node string) peerOutlook {
		return peerOutlook{node: node, outlook: outlook{CallBackErr: "timeout"}}
	}
	s := situation{self: "a", own: outlook{Leader: "a", Voters: []string{"a", "b", "c"}}, peers: []peerOutlook{blocked("b"), blocked("worker"), {node: "c"}}}
	if s.othersCanLeadBetter() {
		t.Error("one voter and a worker are enough")
	}
	s.peers[2] = blocked("c")
	if !s.othersCanLeadBetter() {
		t.Error("two of three voters are not enough")
	}
	s.own.Leader = ""
	if s.othersCanLeadBetter() {
		t.Error("a node hands over that does not lead")
	}
}

// A node of another epoch refuses the question for its outlook, and a frozen node never answers it. Both count as reached.
func TestPeersWithoutAnOutlookAreReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.start("a", "b", "c")
		defer c.close()
		c.stop("c")
		listens := map[mesh.Kind]func(string, net.Conn){mesh.Outlook: func(_ string, conn net.Conn) { _, _ = io.Copy(io.Discard, conn) }}
		for name, peer := range map[string]struct {
			epoch mesh.Epoch
			serve map[mesh.Kind]func(string, net.Conn)
		}{"recovered": {"1-x", listens}, "frozen": {"", listens}} {
			m := mesh.New(mesh.Config{
				Cluster: "test", Node: "c", Listener: c.wires.Listen("addr-c"), Logger: slog.New(slog.DiscardHandler),
				Epoch: func() (mesh.Epoch, bool) { return peer.epoch, true },
			}, peer.serve)
			m.Start()
			began := time.Now()
			if got := c.nodes["a"].Reach(); !strings.HasPrefix(got, `reached "b", "c"; run "chronos status"`) || time.Since(began) > time.Second {
				t.Errorf("%s: %s, after %v", name, got, time.Since(began))
			}
			m.Close()
		}
		conn, err := c.nodes["a"].mesh.Dial(t.Context(), mesh.Outlook, "b")
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(3 * time.Second))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("a connection without a question: %v", err)
		}
	})
}
