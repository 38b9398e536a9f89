package raftfsm

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

func TestMostCompleteLog(t *testing.T) {
	sound := func(node string, term, index uint64, worker bool) survivor {
		return survivor{Node: node, Condition: isSound, Last: storage.Position{Term: term, Index: index}, Worker: worker}
	}
	for what, nodes := range map[string][]survivor{
		"a later term":          {sound("b", 3, 10, true), sound("a", 2, 90, false)},
		"a longer log":          {sound("b", 2, 11, true), sound("a", 2, 10, false)},
		"no worker":             {sound("b", 2, 10, false), sound("a", 2, 10, true)},
		"the first name":        {sound("a", 2, 10, false), sound("b", 2, 10, false)},
		"one that has answered": {sound("b", 0, 0, true), {Node: "a", Condition: isSilent}},
	} {
		for _, order := range [][]survivor{nodes, {nodes[1], nodes[0]}} {
			if got := mostComplete(order).Node; got != nodes[0].Node {
				t.Errorf("%s: %s wins", what, got)
			}
		}
	}
}

// The voters are a, b, c and d, and n has no vote. A person has removed r. Node a plans.
func TestPlanRecovery(t *testing.T) {
	var members raft.Configuration
	for _, node := range []string{"a", "b", "c", "d", "n"} {
		seat := storage.Seat{Node: node, Traits: storage.Ephemeral, Identity: "id", Barred: storage.Barred{}.With("r")}
		suffrage := map[bool]raft.ServerSuffrage{true: raft.Nonvoter, false: raft.Voter}[node == "n"]
		members.Servers = append(members.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(node), Address: seat.Address()})
	}
	type answers map[string]survivor
	is := func(c condition) survivor { return survivor{Condition: c} }
	rejoins := survivor{Condition: isSound, MayRejoin: true}
	for what, c := range map[string]struct {
		answers                  answers
		survivors, lost, refusal string
	}{
		"half of the voters, and others": {answers: answers{"b": is(isSound), "n": is(isSound)}, survivors: "a b n", lost: "c d"},
		"more than half":                 {answers: answers{"b": is(isSound), "c": is(isSound)}, refusal: "a majority of the voters answers"},
		"replacements do not count":      {answers: answers{"b": is(isEmpty), "c": is(isEmpty), "d": is(isLeftBehind)}, survivors: "a", lost: "b c d n"},
		"nodes that are no members":      {answers: answers{"x": rejoins, "r": rejoins, "y": is(isSound), "z": is(isSilent)}, survivors: "a x", lost: "b c d n r y"},
		"one has a leader":               {answers: answers{"n": {Condition: isSound, Leader: "c"}}, refusal: `node "n" has a leader, "c"`},
		"one is starting":                {answers: answers{"b": is(isOpening)}, refusal: `node "b" is starting`},
		"one has recovered":              {answers: answers{"b": is(isAhead)}, refusal: `recovered already; send requests to node "b"`},
	} {
		t.Run(what, func(t *testing.T) {
			all := answers{"a": is(isSound), "b": is(isSilent), "c": is(isSilent), "d": is(isSilent), "n": is(isSilent)}
			maps.Copy(all, c.answers)
			var nodes []survivor
			for node, s := range all {
				s.Node = node
				nodes = append(nodes, s)
			}
			plan, next, err := planRecovery(members, "a", nodes)
			if c.refusal != "" {
				wantRefusal(t, err, c.refusal)
				return
			}
			if err != nil || strings.Join(plan.Survivors, " ") != c.survivors || strings.Join(slices.Sorted(maps.Keys(plan.Lost)), " ") != c.lost {
				t.Errorf("%+v: %v", plan, err)
			}
			for _, s := range next.Servers {
				seat := storage.SeatOf(s)
				if (s.Suffrage == raft.Voter) != (s.ID == "a") || string(seat.Epoch) != plan.Epoch || seat.Identity != "id" ||
					seat.Traits.Has(storage.Ephemeral) != (s.ID != "x") || seat.Barred.Has("r") {
					t.Errorf("%+v in epoch %s", s, plan.Epoch)
				}
			}
		})
	}
}

func TestConfirmationIsForOneLoss(t *testing.T) {
	confirmation := func(identity, lost string, last storage.Position) string {
		var members raft.Configuration
		for _, node := range []string{"a", lost} {
			members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(node), Address: storage.Seat{Node: node, Identity: identity}.Address()})
		}
		plan, _, err := planRecovery(members, "a", []survivor{{Node: lost, Condition: isSilent}, {Node: "a", Condition: isSound, Last: last}})
		if err != nil {
			t.Fatal(err)
		}
		return plan.Epoch
	}
	last := storage.Position{Term: 2, Index: 9}
	for what, other := range map[string]string{
		"cluster":   confirmation("other", "b", last),
		"lost node": confirmation("id", "c", last),
		"term":      confirmation("id", "b", storage.Position{Term: 3, Index: 9}),
		"index":     confirmation("id", "b", storage.Position{Term: 2, Index: 10}),
	} {
		if other == confirmation("id", "b", last) {
			t.Errorf("another %s has the same confirmation", what)
		}
	}
}
