package machine

import (
	"slices"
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
)

// nodeNeeds is what an execution needs of a node: a class in parsed form.
type nodeNeeds struct {
	webhook bool
	handler string
	node    string // "" = any
	labels  []label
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
		return name + needsSeparator + string(demandNode) + x.Target
	}
	for _, l := range def.NodeLabels {
		name += needsSeparator + string(demandLabel) + l.Key + labelEqual + l.Value
	}
	return name
}

func keyQueue(key string) string { return keyQueuePrefix + key }

func rateQueue(key string) string { return rateQueuePrefix + key }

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
// The text has the handler or the mark for webhooks first, and then a node name or labels.
func parseNodeNeeds(name string) nodeNeeds {
	base, demands, more := strings.Cut(name, needsSeparator)
	needs := nodeNeeds{webhook: base == webhookClass, handler: strings.TrimPrefix(base, handlerPrefix)}
	for more {
		var demand string
		demand, demands, more = strings.Cut(demands, needsSeparator)
		switch demand[0] { // the first byte says what kind it is
		case demandNode:
			needs.node = demand[1:]
		case demandLabel:
			key, value, _ := strings.Cut(demand[1:], labelEqual)
			needs.labels = append(needs.labels, label{key, value})
		}
	}
	return needs
}

// canRun reports whether a node has the name, handler and labels that an execution needs. It ignores
// capacity.
func (s *session) canRun(node string, needs nodeNeeds) bool {
	forOtherNode := needs.node != "" && needs.node != node
	if forOtherNode || !needs.webhook && !s.handlers[needs.handler] {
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

// chooseNode returns a node that has free capacity and meets the needs of an execution. That is the
// preferred one, or else the one with the fewest attempts. It is "" if there is none.
func (e *entry) chooseNode(needs nodeNeeds, prefer string) string {
	if sess := e.m.sessions[prefer]; sess != nil && sess.hasCapacity() && sess.canRun(prefer, needs) {
		return prefer
	}
	best, load := "", int64(0)
	for node, sess := range e.m.sessions {
		if !sess.hasCapacity() || !sess.canRun(node, needs) {
			continue
		}
		if best == "" || sess.load < load || sess.load == load && node < best { // the name breaks ties, not the map order
			best, load = node, sess.load
		}
	}
	return best
}

// hasFreeNode reports whether some node has free capacity and meets the needs of an execution.
func (e *entry) hasFreeNode(needs nodeNeeds) bool {
	const noPreference = ""
	return e.chooseNode(needs, noPreference) != ""
}

// freeCapacity returns how many more executions with these needs (handler, labels) the nodes can run
// now.
func (e *entry) freeCapacity(needs nodeNeeds) (free int64) {
	for node, sess := range e.m.sessions {
		if sess.hasCapacity() && sess.canRun(node, needs) {
			free += sess.Capacity - sess.load
		}
	}
	return free
}
