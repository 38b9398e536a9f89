// Package mesh connects the nodes of a cluster over one port each.
//
// Programs use package chronos in place of this one: chronos.Cluster configures the connections.
// What this package exports is for raftfsm.
//
// Every connection begins with a hello, which names the cluster, the node and the purpose. The
// listening side answers with its own name or with a refusal. So two clusters never mix, and a node
// notices if another one answers at an address. A node is identified by its name. Its address is
// only where it was last known to be, and may change with every start.
//
// The hello also has the epoch: how often the cluster was recovered from the loss of its majority.
// A node that a recovery has left behind is refused, whichever side connects.
//
// Nodes that know the random identity of their cluster compare it after the hello. They also refuse a
// removed node whose name another one has taken.
//
// The hello does not authenticate anyone. Config.Keys do, or else Config.Listener and Config.Dial must
// keep out everyone who may not take part, for example with mutual TLS or a private network.
//
// The number of connections without a hello is bounded, and so are the time and the bytes that each
// may take. After the hello, the number of connections is bounded for each node and in total.
package mesh
