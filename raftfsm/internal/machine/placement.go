package machine

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// A class is a text that says which nodes can run an execution. They must have its handler or call
// webhooks, and meet the demands of the job's placement. A class names the queue that the execution
// waits in, unless it is too long for that (store.QueueName). It is stored, so its format must not
// change.
const (
	webhookClass    = "webhook" // every node can call them
	handlerPrefix   = "handler:"
	keyQueuePrefix  = "key:"  // begins the name of a queue for a slot of a concurrency key
	rateQueuePrefix = "rate:" // and of the one for executions that only wait for its rate

	needsSeparator = "\x01" // begins a demand; names and labels hold no control characters
	labelEqual     = "\x02"
	demandNode     = 'n'
	demandLabel    = 'l'
	demandAvoid    = 'a'
	demandLane     = 't' // asks nothing of a node
	demandJob      = 'j' // names the job that owns the queue (parallel.go); it comes last
)

// nodeNeeds is what an execution needs of a node: a class in parsed form.
type nodeNeeds struct {
	webhook bool
	handler string
	node    string // "" = any
	labels  []label
	avoids  []uint64 // incarnations of nodes that have declined it

	job      string
	parallel int64 // how many attempts of that job a node may have; 0 = any number
}

type label struct{ key, value string }

// encodeNodeNeeds encodes what an execution needs of a node: the handler or webhooks, and labels. The text
// names its queue, and is stored as Execution.Class. An execution that is bound to one node needs that
// node instead of the labels, by which it was chosen.
func encodeNodeNeeds(def *store.Definition, x *store.Execution) string {
	name := webhookClass
	if def.Webhook == nil {
		name = handlerPrefix + def.Handler
	}
	if x.GetTarget() != "" {
		return name + needsSeparator + string(demandNode) + x.Target + laneDemand(x.Lane)
	}
	for _, l := range def.NodeLabels {
		name += needsSeparator + string(demandLabel) + l.Key + labelEqual + l.Value
	}
	return name + avoidDemands(x.GetDeclinedBy()) + laneDemand(x.GetLane())
}

func keyQueue(key string) string { return keyQueuePrefix + key }

func rateQueue(key string) string { return rateQueuePrefix + key }

// keyOfQueue returns the concurrency key at which the executions of a queue wait, "" if they wait for something else.
func keyOfQueue(queue string) string {
	if !strings.HasPrefix(queue, keyQueuePrefix) && !strings.HasPrefix(queue, rateQueuePrefix) {
		return ""
	}
	_, keyAndLane, _ := strings.Cut(queue, ":")
	return withoutDemand(keyAndLane, demandLane)
}

// withoutDemand returns the name of a queue up to the first demand of a kind.
func withoutDemand(queue string, kind rune) string {
	before, _, _ := strings.Cut(queue, needsSeparator+string(kind))
	return before
}

// nodeNeedsOfQueue returns what the executions in a queue ask of a node. That is the name of the queue,
// unless it was too long and the name is a hash.
func (d *derived) nodeNeedsOfQueue(queue string) nodeNeeds {
	if needs, ok := d.hashedQueues[queue]; ok {
		return parseNodeNeeds(needs)
	}
	return parseNodeNeeds(queue)
}

// nodeNeedsOfJob returns the handler and labels that a node must have to run a job. It reads them from
// the name of the job's queue, so that both always agree.
func nodeNeedsOfJob(def *store.Definition) nodeNeeds {
	var forAnyNode *store.Execution
	queue := encodeNodeNeeds(def, forAnyNode)
	return parseNodeNeeds(queue)
}

// parseNodeNeeds decodes what an execution needs of a node from the text that encodeNodeNeeds has made.
// The text has the handler or the mark for webhooks first, and then its demands.
func parseNodeNeeds(name string) nodeNeeds {
	base, demands, more := strings.Cut(name, needsSeparator)
	needs := nodeNeeds{webhook: base == webhookClass, handler: strings.TrimPrefix(base, handlerPrefix)}
	for more {
		var demand string
		demand, demands, more = strings.Cut(demands, needsSeparator)
		switch demand[0] { // the first byte says what kind it is
		case demandNode:
			needs.node = demand[1:]
		case demandJob:
			needs.job = demand[1:]
		case demandLabel:
			key, value, _ := strings.Cut(demand[1:], labelEqual)
			needs.labels = append(needs.labels, label{key, value})
		case demandAvoid:
			incarnation, _ := strconv.ParseUint(demand[1:], 36, 64)
			needs.avoids = append(needs.avoids, incarnation)
		}
	}
	return needs
}

// canRun reports whether a node has the name, handler and labels that an execution needs. It ignores
// capacity.
func (s *session) canRun(node string, needs nodeNeeds) bool {
	forOtherNode := needs.node != "" && needs.node != node
	if forOtherNode || (!needs.webhook && !s.handlers[needs.handler]) {
		return false
	}
	for _, want := range needs.labels {
		has := func(l *store.Label) bool { return l.Key == want.key && l.Value == want.value }
		if !slices.ContainsFunc(s.Labels, has) {
			return false
		}
	}
	return true
}

// hasCapacity reports whether a node can take another attempt. One that has missed lease renewals
// (Held) cannot.
func (s *session) hasCapacity() bool { return !s.Held && s.load < s.Capacity }

// isFree reports whether a node can take an execution with these needs now.
func (e *entry) isFree(node string, sess *session, needs nodeNeeds) bool {
	return sess.hasCapacity() && sess.canRun(node, needs) && !e.rests(sess, needs) && !e.isAvoided(sess, needs) && e.roomOn(node, needs) > 0
}

// chooseNode returns a free node for an execution, "" if there is none. Of those with the fewest objections, it is
// the job's preferred one, or else the one with the fewest attempts.
func (e *entry) chooseNode(needs nodeNeeds, job *jobState, x *store.Execution) string {
	prefer := job.preferredNode()
	if sess := e.m.sessions[prefer]; sess != nil && e.isFree(prefer, sess, needs) && e.objectionsTo(prefer, job, x) == 0 {
		return prefer
	}
	best := ""
	fewest := 0
	load := int64(0)
	for node, sess := range e.m.sessions {
		if !e.isFree(node, sess, needs) {
			continue
		}
		objections := e.objectionsTo(node, job, x)
		if best == "" || cmp.Or(cmp.Compare(objections, fewest), cmp.Compare(sess.load, load), cmp.Compare(node, best)) < 0 { // the name breaks ties, not the map order
			best = node
			fewest = objections
			load = sess.load
		}
	}
	return best
}

// objectionsTo weighs what speaks against a node for an execution.
func (e *entry) objectionsTo(node string, job *jobState, x *store.Execution) int {
	if e.turnsAway(node, job, x) {
		return math.MaxInt
	}
	objections := e.failuresOn(node, x)
	if def := job.definition(); sharesCalls(def, x) && !e.takesCalls(node, def) {
		objections += historyKept
	}
	return objections
}

// hasFreeNode reports whether some node has free capacity and meets the needs of an execution.
func (e *entry) hasFreeNode(needs nodeNeeds) bool { return e.freeCapacity(needs) > 0 }

// freeCapacity returns how many more executions with these needs (handler, labels) the nodes can run
// now.
func (e *entry) freeCapacity(needs nodeNeeds) (free int64) {
	for node, sess := range e.m.sessions {
		if e.isFree(node, sess, needs) {
			free += min(sess.Capacity-sess.load, e.roomOn(node, needs), math.MaxInt64-free)
		}
	}
	return free
}

// A job that runs on every node has one execution for each due time and each node that can run
// it then. Each is for that node alone. The overlap policy applies on each node separately.

// eligibleNodes lists the nodes that get an execution of a job that runs on every node. A node that
// missed lease renewals is among them, until its session expires.
func (e *entry) eligibleNodes(def *store.Definition) []string {
	needs := nodeNeedsOfJob(def)
	var out []string
	for _, node := range slices.Sorted(maps.Keys(e.m.sessions)) {
		sess := e.m.sessions[node]
		if runsJobs(sess.Session) && sess.canRun(node, needs) {
			out = append(out, node)
		}
	}
	return out
}

// anyNode is the Target of an execution that is not bound to one node.
const anyNode = ""

// boundToNode reports whether only one node, x.Target, may run an execution. That is so for those
// of a job that runs on every node.
func boundToNode(x *store.Execution) bool { return x.Target != anyNode }

// lostItsNode reports whether the only node that may run an execution has left the cluster.
func (e *entry) lostItsNode(x *store.Execution) bool {
	return boundToNode(x) && e.m.sessions[x.Target] == nil
}

// boundNodeOf returns the node that the key of an execution, or the name of a job's queue, is for. It
// returns anyNode if any node may run it.
func boundNodeOf(key string) string { return store.KeyTarget(key) }

// createExecutions creates what one due time or trigger runs: usually one execution, under the key base.
// A job that runs on every node gets one for each node, with the node's name added to the key.
// savePayload stores the payload of each new execution.
//
// keys includes executions that existed already. created counts the new ones.
func (e *entry) createExecutions(job *jobState, base string, newExecution func() *store.Execution, savePayload func(exec string) error) (keys []string, created uint64, err error) {
	targets := []string{anyNode}
	if job.definition().EveryNode {
		targets = e.eligibleNodes(job.definition())
	}
	for _, target := range targets {
		exec := store.TargetKey(base, target)
		old, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return nil, 0, err
		}
		keys = append(keys, exec)
		if old != nil {
			continue // it was created before
		}
		e.unlisted = ledgerKey{job.id, exec}
		if err := savePayload(exec); err != nil {
			return nil, 0, err
		}
		x := newExecution()
		x.Target = target
		if err := e.createExecution(job, exec, x); err != nil {
			return nil, 0, err
		}
		created++
	}
	return keys, created, nil
}

// noPayload is the savePayload of createExecutions for executions without a payload of their own.
func noPayload(string) error { return nil }

// recordNotRun stores x as the record of a due time at which nothing runs. base is the ledger key of that
// due time, without a node's name. If the due time has any record, for whichever node, nothing changes.
func (e *entry) recordNotRun(job *jobState, base string, x *store.Execution, status store.Status, reason store.Reason) error {
	found, err := e.hasRecord(job, base, func(string, *store.Execution) bool { return true })
	if err != nil || found {
		return err
	}
	return e.createEnded(job, base, x, status, reason)
}

// countOverlapping counts the active executions of a job that a new one would overlap with. boundNode
// is the node that the new one is bound to, or anyNode. Executions that are bound to
// other nodes do not count.
func (e *entry) countOverlapping(job *jobState, boundNode string) uint64 {
	if boundNode == anyNode || job.state.Active == 0 {
		return job.state.Active
	}
	return job.state.Active - e.countActiveElsewhere(job, boundNode)
}

// countBuffered counts the executions in the job's buffer, where they wait for its other executions to
// end. If boundNode names a node, only those that may run on that node count.
func (job *jobState) countBuffered(boundNode string) (n int) {
	for _, exec := range job.state.Buffer {
		if mayShareNode(boundNode, boundNodeOf(exec)) {
			n++
		}
	}
	return n
}

// mayShareNode reports whether two executions, bound to the nodes a and b, may run on the same node.
func mayShareNode(a, b string) bool { return a == anyNode || b == anyNode || a == b }

// hasNodeBoundBuffered reports whether a buffered execution is for one node. It does not wait for
// executions on other nodes.
func (job *jobState) hasNodeBoundBuffered() bool {
	return slices.ContainsFunc(job.state.Buffer, func(exec string) bool { return boundNodeOf(exec) != anyNode })
}

// onSameNode narrows a choice of executions to those without a group that may be on the same node as x.
func onSameNode(x *store.Execution, want func(*store.Execution) bool) func(*store.Execution) bool {
	return func(o *store.Execution) bool { return !isGrouped(o) && mayShareNode(x.Target, o.Target) && want(o) }
}
