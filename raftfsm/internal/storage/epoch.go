package storage

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// Each recovery of a cluster from the loss of its majority begins an epoch. Raft's
// configuration has it in the addresses of the servers: "a" before the first recovery, then
// "a@2-5f0c93a1b2c4". So members and epoch change in one step, and a node that joins receives
// both. Nobody dials these addresses: the mesh knows where a node is.
const epochMark = "@"

// EpochOf returns the epoch of a configuration, "" if the configuration is empty. A cluster begins
// a new epoch when it is recovered after the loss of its majority. The addresses in the
// configuration name it; if they differ, the newest epoch counts.
func EpochOf(conf raft.Configuration) (e mesh.Epoch) {
	for _, s := range conf.Servers {
		of := mesh.Unrecovered
		if _, text, ok := strings.Cut(string(s.Address), epochMark); ok {
			of = mesh.Epoch(text)
		}
		if e == "" || of.Number() > e.Number() {
			e = of
		}
	}
	return e
}

// isEarlierEpoch reports whether a cluster had been recovered from a lost majority fewer times in epoch
// e than in the other. It is false if one of them is unknown.
func isEarlierEpoch(e, than mesh.Epoch) bool { return than.Compare(e) == mesh.Older }

// memberList is the content of a peers file.
type memberList []listedMember

type listedMember struct {
	Node   string `json:"node"`
	Addr   string `json:"addr"`
	Worker bool   `json:"worker"`
}

// epoch names the period that begins when a cluster is recovered with these members: "<number>-<hash
// of names and roles>". number counts the recoveries. The hash leaves out addresses, so survivors
// agree on it even if they list different ones.
//
// salt is hashed, too. It is empty for a peers file, whose survivors cannot agree on more than the list.
func (s memberList) epoch(number uint64, salt string) mesh.Epoch {
	h := sha256.New()
	fmt.Fprint(h, salt)
	for _, m := range s.sorted() {
		fmt.Fprintf(h, "%s %t\n", m.Node, m.Worker)
	}
	return mesh.Epoch(fmt.Sprintf("%d-%x", number, h.Sum(nil)[:6]))
}

// configuration returns the list as a Raft configuration, in which workers do not vote. number counts
// the cluster's recoveries from the loss of its majority, including this one.
func (s memberList) configuration(number uint64, identity string) raft.Configuration {
	return s.configurationIn(s.epoch(number, ""), identity)
}

// configurationIn returns the list as a Raft configuration of an epoch, in which workers do not vote.
func (s memberList) configurationIn(e mesh.Epoch, identity string) (conf raft.Configuration) {
	for _, m := range s.sorted() {
		suffrage := raft.Voter
		if m.Worker {
			suffrage = raft.Nonvoter
		}
		conf.Servers = append(conf.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(m.Node), Address: Seat{Node: m.Node, Identity: identity, Epoch: e}.Address()})
	}
	return conf
}

// sorted returns a copy of the list, sorted by node name.
func (s memberList) sorted() memberList {
	return slices.SortedFunc(slices.Values(s), func(a, b listedMember) int { return cmp.Compare(a.Node, b.Node) })
}

// contains reports whether a node is listed.
func (s memberList) contains(node string) bool {
	return slices.ContainsFunc(s, func(m listedMember) bool { return m.Node == node })
}

// isInForce reports whether the cluster was already recovered from a lost majority with this list of
// members. That is so if conf, its present configuration, is what such a recovery writes.
func (s memberList) isInForce(conf raft.Configuration) bool {
	number := EpochOf(conf).Number()
	if number == 0 { // it was never recovered
		return false
	}
	byName := slices.SortedFunc(slices.Values(conf.Servers), func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Equal(byName, s.configuration(number, IdentityOf(conf)).Servers)
}
