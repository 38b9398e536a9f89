package chronoshttp

// The actor does not tell a person from a program, and the audit log must not list each item of a queue. So the dashboard
// and the command say that a person uses them.
var headerByHand = param{name: "Chronos-By-Hand", kind: "boolean", doc: "true: a person asks for it, so changes:notable lists even a trigger, a move or a signal"}

func (c *call) isByHand() bool { return c.r.Header.Get(headerByHand.name) == "true" }
