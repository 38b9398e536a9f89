package sim

import (
	"context"
	"fmt"
	"strings"

	"github.com/chronos-go/chronos"
)

// A family is an item of parentJob, such as "parent-7", with its children, such as "parent-7/2", and theirs.

const (
	childrenInPart = 400       // a longer list takes several commands
	sharedPrefix   = "shared-" // begins the name and key of a child that several parents ask for
)

// A fate is what the caller of a family does to it.
type fate int

const (
	leftAlone fate = iota
	repaired       // the parent fails if a child has; then both are redriven
	canceled       // and perhaps redriven
	abandoned      // some children wait for a signal that never comes, so only the cancel of the parent ends them
)

func (w *world) fateOf(family string) fate {
	fates := []fate{leftAlone, leftAlone, repaired, repaired, canceled, canceled, abandoned, abandoned}
	if w.hasLongList(family) {
		fates = []fate{leftAlone, repaired, canceled}
	}
	return fates[random(w.seed, "fate", family).IntN(len(fates))]
}

func familyOf(name string) string {
	family, _, _ := strings.Cut(name, "/")
	return family
}

// hasLongList reports whether a workflow has more than childrenInPart children. That costs seconds, so the short
// simulation of seed 1 ends before the first such list, and that of seed 5 begins with one.
func (w *world) hasLongList(name string) bool {
	var n uint64
	_, err := fmt.Sscanf(name, "parent-%d", &n)
	return err == nil && name == familyOf(name) && (n+5*w.seed)%25 == 0
}

// childrenOf returns the payloads that a workflow passes to AwaitAll, and whether it calls that at all. A child with a key
// may be in the list twice.
func (w *world) childrenOf(name string) (children []string, isParent bool) {
	r := random(w.seed, "children", name)
	depth := strings.Count(name, "/")
	if strings.HasPrefix(name, sharedPrefix) || depth > 0 && (depth > 2 || w.hasLongList(familyOf(name)) || r.IntN(5) > 0) {
		return nil, false
	}
	count := r.IntN(6)
	if w.hasLongList(name) {
		count += childrenInPart + 2
	}
	for i := range count {
		child := fmt.Sprint(name, "/", i)
		if i < 6 && r.IntN(6) == 0 {
			var family int
			_, _ = fmt.Sscanf(name, "parent-%d", &family)
			child = fmt.Sprint(sharedPrefix, family/3) // neighbors meet it unfinished
		}
		if children = append(children, child); w.hasKey(child) && r.IntN(8) == 0 {
			children = append(children, child)
		}
	}
	return children, true
}

func (w *world) hasKey(child string) bool {
	return strings.HasPrefix(child, sharedPrefix) || random(w.seed, "key", child).IntN(3) == 0
}

// isDoomed reports whether a child without children fails until it is redriven.
func (w *world) isDoomed(child string) bool {
	odds := 5
	if w.hasLongList(familyOf(child)) {
		odds = 100
	}
	return random(w.seed, "doomed", child).IntN(odds) == 0
}

// A birth says where a child comes from. It is in the child's note, which outlasts its payload.
type birth struct {
	name, parent string
	token        uint64 // of the attempt that has made the list
}

func (b birth) String() string { return fmt.Sprint(b.name, " ", b.parent, " ", b.token) }

func birthOf(x chronos.Execution) (b birth) {
	_, _ = fmt.Sscan(x.Note, &b.name, &b.parent, &b.token) // the checker reports a child without a name
	return b
}

// nameOf returns the name of any workflow.
func nameOf(x chronos.Execution) string {
	if x.Job == childJob {
		return birthOf(x).name
	}
	return x.Key
}

// handleRelative is the handler of parents and children.
func (p *proc) handleRelative(ctx context.Context, x chronos.Execution, name string) error {
	record, err := p.scheduler.Execution(ctx, x.ID) // x does not say who has redriven it
	if err != nil {
		return err
	}
	children, isParent := p.w.childrenOf(name)
	if !isParent {
		return p.runLeaf(ctx, x, name, record.RedrivenBy != "")
	}
	ended, err := p.awaitChildren(ctx, x, name, children)
	if err != nil {
		return err
	}
	result := waitResult{workflow: name, redrive: record.RedrivenBy, ended: ended}
	p.noteResult(&p.w.log.workflows.counted, x, result, fmt.Sprintf("%+v", ended))
	if err := p.linger(ctx, x, name); err != nil {
		return err
	}
	if x.Job == parentJob && p.w.fateOf(name) == repaired && ended.Failed > 0 && record.RedrivenBy == "" {
		return chronos.Permanent(errWork)
	}
	return nil
}

// awaitChildren calls AwaitAll. Between the parts of a long list it leaves time for a fault, and its first attempt gives up.
func (p *proc) awaitChildren(ctx context.Context, x chronos.Execution, name string, children []string) (chronos.Children, error) {
	job := p.children.Load()
	if job == nil { // Define has not returned yet
		return chronos.Children{}, errWork
	}
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	r, asked := random(p.w.seed, name, x.Attempt), 0
	return job.AwaitAll(ctx, "children", children, func(child string) chronos.TriggerRequest {
		if asked++; asked == childrenInPart+2 {
			p.w.log.count("lists of several parts", 1)
			if p.work(ctx, work{}, randomDuration(r, 0, 2*p.w.profile.Unit)) != nil || x.Attempt == 1 {
				giveUp()
			}
		}
		req := chronos.TriggerRequest{Note: birth{child, name, x.FencingToken}.String()}
		if p.w.hasKey(child) {
			req.Key = child
		}
		if random(p.w.seed, "group", child).IntN(4) == 0 && !p.w.hasLongList(name) && !strings.HasPrefix(child, sharedPrefix) {
			req.Group = "children of " + name
		}
		return req
	})
}

// runLeaf is the work of a child without children.
func (p *proc) runLeaf(ctx context.Context, x chronos.Execution, name string, isRedriven bool) error {
	if !p.w.hasLongList(familyOf(name)) {
		if !strings.HasPrefix(name, sharedPrefix) && p.w.fateOf(familyOf(name)) == abandoned && random(p.w.seed, "endless", name).IntN(4) > 0 {
			_, err := chronos.Await[string](ctx, "never", 0)
			return err
		}
		r := random(p.w.seed, name, x.Attempt)
		if err := p.work(ctx, work{}, randomDuration(r, 0, p.w.profile.Unit/2)); err != nil {
			return err
		}
		if r.IntN(6) == 0 {
			return errWork
		}
	}
	if p.w.isDoomed(name) && !isRedriven {
		return chronos.Permanent(errWork)
	}
	return nil
}

// playParent carries out the fate of a family.
func (c *caller) playParent(name, exec string) {
	switch c.w.fateOf(name) {
	case leftAlone:
	case abandoned:
		c.w.sleep(randomDuration(c.rand, 0, 6*c.w.profile.Unit)) // mostly until the children are there
		c.cancelSoon(exec)
	case canceled:
		if c.w.hasLongList(name) { // or the cancel would mostly come before the list is stored
			c.w.sleep(randomDuration(c.rand, c.w.profile.Unit, 8*c.w.profile.Unit))
		}
		if c.cancelSoon(exec); c.rand.IntN(3) > 0 && c.waitLong(1) {
			c.repair(exec)
		}
	case repaired:
		for range 100 {
			if !c.w.sleep(c.w.profile.Unit) {
				return
			}
			if p := c.pickProc(); p != nil {
				if x, _ := p.scheduler.Execution(context.Background(), exec); x.Stage == chronos.StageFailed {
					c.repair(exec)
					return
				}
			}
		}
	}
}

// repair redrives a few of the children that have not succeeded, and then their parent.
func (c *caller) repair(parent string) {
	p := c.pickProc()
	if p == nil {
		return
	}
	var children []string
	q := chronos.Query{AwaitedBy: parent, Status: []chronos.Status{chronos.StatusFailed, chronos.StatusCanceled}, Limit: 3}
	for x, err := range p.scheduler.Executions(context.Background(), q) {
		if c.checkRead(p, "Executions", err); err == nil {
			children = append(children, x.ID)
		}
	}
	for _, exec := range append(children, parent) {
		c.redrive(exec)
	}
}

// readChildren notes which children each parent has.
func (w *world) readChildren(s *chronos.Scheduler, records []chronos.Execution) error {
	for _, parent := range records {
		if _, isParent := w.childrenOf(nameOf(parent)); !isParent || parent.Job == waiterJob {
			continue
		}
		var children []string
		for x, err := range s.Executions(context.Background(), chronos.Query{AwaitedBy: parent.ID}) {
			if err != nil {
				return err
			}
			children = append(children, x.ID)
		}
		w.log.workflows.children[parent.ID] = children
	}
	return nil
}
