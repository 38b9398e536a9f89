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

	classMark  = "\x01" // begins a demand; names and labels hold no control characters
	labelEqual = "\x02"
	demandNode = 'n'
	demandHas  = 'l'
)

// class is a class in parsed form.
type class struct {
	webhook bool
	handler string
	node    string // "" = any
	labels  []label
}

type label struct{ key, value string }

// classOf returns as a text what an execution asks of a node (its class): the handler or webhooks,
// and labels. An execution that is for one node asks only for that node, which was chosen by the
// job's labels.
func classOf(def *store.Definition, x *store.Execution) string {
	name := webhookClass
	if def.Webhook == nil {
		name = handlerPrefix + def.Handler
	}
	if x.GetTarget() != "" {
		return name + classMark + string(demandNode) + x.Target
	}
	for _, l := range def.NodeLabels {
		name += classMark + string(demandHas) + l.Key + labelEqual + l.Value
	}
	return name
}

func keyQueue(key string) string { return keyQueuePrefix + key }

func rateQueue(key string) string { return rateQueuePrefix + key }

// classOfQueue returns what the executions in a queue ask of a node. That is the name of the queue,
// unless it was too long and the name is a hash.
func (d *derived) classOfQueue(queue string) class {
	if class, ok := d.hashedQueues[queue]; ok {
		return parseClass(class)
	}
	return parseClass(queue)
}

// parseClass splits a class into what it asks of a node; see classOf.
func parseClass(name string) class {
	base, demands, more := strings.Cut(name, classMark)
	c := class{webhook: base == webhookClass, handler: strings.TrimPrefix(base, handlerPrefix)}
	for more {
		var demand string
		demand, demands, more = strings.Cut(demands, classMark)
		switch demand[0] { // the first byte says what kind it is
		case demandNode:
			c.node = demand[1:]
		case demandHas:
			key, value, _ := strings.Cut(demand[1:], labelEqual)
			c.labels = append(c.labels, label{key, value})
		}
	}
	return c
}

// canRun reports whether a node has the name, handler and labels that c asks for. It ignores capacity.
func (s *session) canRun(node string, c class) bool {
	forOtherNode := c.node != "" && c.node != node
	if forOtherNode || !c.webhook && !s.handlers[c.handler] {
		return false
	}
	for _, want := range c.labels {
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

// chooseNode returns the node for an execution of a class, among those with free capacity. That is
// the preferred one, or else the one with the fewest attempts. It is "" if there is none.
func (e *entry) chooseNode(c class, prefer string) string {
	if sess := e.m.sessions[prefer]; sess != nil && sess.hasCapacity() && sess.canRun(prefer, c) {
		return prefer
	}
	best, load := "", int64(0)
	for node, sess := range e.m.sessions {
		if !sess.hasCapacity() || !sess.canRun(node, c) {
			continue
		}
		if best == "" || sess.load < load || sess.load == load && node < best { // the name breaks ties, not the map order
			best, load = node, sess.load
		}
	}
	return best
}

// freeCapacity returns how many more executions of a class the nodes can run now.
func (e *entry) freeCapacity(c class) (free int64) {
	for node, sess := range e.m.sessions {
		if sess.hasCapacity() && sess.canRun(node, c) {
			free += sess.Capacity - sess.load
		}
	}
	return free
}
