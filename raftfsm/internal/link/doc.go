// Package link carries requests between nodes, over the connections of package mesh.
//
// A Client sends questions to other nodes and waits for the answers. Both are a Frame, whose code and body
// get their meaning from package raftfsm. Raft's own requests go through a Transport, which connects through a
// StreamLayer. A SilenceWatch drops the connections of both kinds that have died without a reset. RaftLogger
// passes Raft's messages, most of which are about connections, to the node's log.
//
// The Transport also records when each follower has answered, and lets the node send heartbeats and start elections.
package link
