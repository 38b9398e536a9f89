package formation

import (
	"fmt"
	"net"
	"net/netip"
	"time"
)

// A node has several addresses. If it reaches itself at an address, others still may not: its machine may resolve
// its name to loopback, and no firewall stands between a machine and itself. So a node prefers an address at which
// another node has reached it. The others, in turn, use the address that a node tells them only if it leads to that
// node.

// guessAfter is how long a node waits for Discover to name it, before it guesses its address.
const guessAfter = time.Second

// An addrScore says how good an address of this node is. Each of its bits outweighs the lower ones.
type addrScore uint8

const (
	reachedBySelf addrScore = 1 << iota
	reachedByOther
	notLoopback
)

func (f *Finder) ownAddr() string { return f.cfg.Mesh.Addr(f.cfg.Node) }

// considerOwnLocked takes an address that has led to this node as the node's own, if it has a higher score than the
// present address.
func (f *Finder) considerOwnLocked(addr string) {
	if f.foundSelfAt.IsZero() {
		f.foundSelfAt = time.Now()
	}
	var m addrScore
	p := f.endpoints[addr]
	if p.info != nil && p.info.Process == f.process {
		m |= reachedBySelf
	}
	if p.reachesSelf {
		m |= reachedByOther
	}
	if !isLoopback(addr) {
		m |= notLoopback
	}
	if m > f.ownScore && f.cfg.Advertise == "" {
		f.ownScore = m
		f.cfg.Mesh.SetOwnAddr(addr)
	}
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	ip, _ := netip.ParseAddr(host)
	return ip.IsLoopback() || host == "localhost"
}

// candidateLocked returns an address of this node to try although Discover does not list it: Config.Advertise, a
// guess, or "". A guess is needed if Discover lists only nodes that are ready. An empty node does not guess, because
// it must not form a cluster while the old cluster cannot discover it.
func (f *Finder) candidateLocked() string {
	hasCluster := f.stage == Joining || f.stage == Member
	lacksAddr := f.cfg.Advertise == "" && f.ownScore < notLoopback
	if lacksAddr && hasCluster && f.cfg.GuessAddr != nil && time.Since(f.began) >= guessAfter {
		return f.cfg.GuessAddr()
	}
	return f.cfg.Advertise
}

// Route returns the address at which to connect to a node that calls addr its own. That is addr, unless the
// node has answered only elsewhere.
func (f *Finder) Route(node, addr string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.endpoints[addr]; p != nil && p.info != nil && p.info.Node == node {
		return addr
	}
	for _, o := range f.othersLocked() {
		if o.Node == node && o.Addr == addr {
			return o.at
		}
	}
	return addr
}

// AdvertiseError means that Config.Advertise leads to another process.
type AdvertiseError struct{ Addr, Node string }

func (e *AdvertiseError) Error() string {
	return fmt.Sprintf("%q leads to another process, node %q; give each node an address that leads only to it, not that of a load balancer", e.Addr, e.Node)
}

// CheckAdvertise returns an *AdvertiseError if another process has answered at Config.Advertise.
func (f *Finder) CheckAdvertise() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.endpoints[f.cfg.Advertise]; p != nil && p.info != nil && p.info.Process != f.process {
		return &AdvertiseError{f.cfg.Advertise, p.info.Node}
	}
	return nil
}
