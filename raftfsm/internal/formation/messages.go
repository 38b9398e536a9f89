package formation

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// Stage is how far a node is from being a member.
type Stage string

// The stages. A node treats one that it does not know like Opening.
const (
	Opening Stage = "opening" // it has not read its directory yet
	Empty   Stage = "empty"   // it has no state, and has seen no cluster
	Growing Stage = "growing" // it has the state of a single process, and wants to be the first member
	Joining Stage = "joining" // it has no state, and knows that there is a cluster
	Member  Stage = "member"
)

// knowsOfState reports whether a node in this stage has state, or has seen a node that has.
func (s Stage) knowsOfState() bool { return s == Growing || s == Joining || s == Member }

// A nodeInfo is what a node says about itself.
type nodeInfo struct {
	Node     string         `json:"node"`
	Process  string         `json:"process"` // random; by it a node recognizes its own address
	Addr     string         `json:"addr"`
	Stage    Stage          `json:"stage"`
	Identity string         `json:"identity"`
	Epoch    mesh.Epoch     `json:"epoch"` // "" without state
	Traits   storage.Traits `json:"traits"`
	Zone     string         `json:"zone"`
	Level    uint32         `json:"level"`
	Replicas int            `json:"replicas"` // 0: it forms no cluster
	Willing  bool           `json:"willing"`  // it would give a promise now
	Knows    []string       `json:"knows"`    // addresses that answer it
}

// question is what a node sends to an address. With Prepare or Accept it is a step of the agreement.
type question struct {
	From    nodeInfo  `json:"from"`
	To      string    `json:"to"` // the address that was dialed
	Prepare *ballot   `json:"prepare,omitempty"`
	Accept  *proposal `json:"accept,omitempty"`
}

// answer has the info of a node, and its promises after a step of the agreement.
type answer struct {
	Info     nodeInfo `json:"card"`
	Granted  bool     `json:"granted"`
	Promises promises `json:"promises"`
}

// ballot orders the attempts to agree.
type ballot struct {
	Round     uint64 `json:"round"`
	Directory string `json:"directory"` // of the proposer
}

func (b ballot) compare(other ballot) int {
	return cmp.Or(cmp.Compare(b.Round, other.Round), cmp.Compare(b.Directory, other.Directory))
}

type proposal struct {
	Ballot ballot `json:"ballot"`
	Plan   Plan   `json:"plan"`
}

// Plan describes a new cluster.
type Plan struct {
	Identity string    `json:"identity"`
	Founders []Founder `json:"founders"` // its first voters, sorted by name
	Level    uint32    `json:"level"`    // the feature level that all who have agreed know
}

// Founder is one of the first voters.
type Founder struct {
	Node   string         `json:"node"`
	Traits storage.Traits `json:"traits"`
	// Directory distinguishes it from a later node with its name and an empty disk, which must not take
	// over its vote.
	Directory string `json:"directory"`
}

func (p *Plan) hasFounder(node, directory string) bool {
	return slices.ContainsFunc(p.Founders, func(f Founder) bool { return f.Node == node && f.Directory == directory })
}
