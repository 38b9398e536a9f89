package chronoshttp

import "strings"

var paramAwaitedBy = param{name: "awaited_by", kind: "string", doc: "only the children of the execution with this ID (AwaitAll), while the history has that parent; 403 if the caller may not use the parent's job"}

// parentToSelect returns the execution whose children the request selects. The children would betray a parent in a job
// that is hidden from the caller. As in bulkFilter, the right to make the change is enough.
func (c *call) parentToSelect() (string, error) {
	id := c.param(paramAwaitedBy.name)
	job, _, isID := strings.CutLast(id, ":")
	if !isID || job == "" || c.canRead(job) { // the scheduler refuses a malformed ID
		return id, nil
	}
	return id, c.require(Access{Action: c.route.action, Job: job})
}
