package machine

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Notable changes are what a person looks through after trouble has begun. They get their records in four ways:
//
//   - Each command of a bulk action names that action, and counts in its record.
//   - A call for one job, group or execution joins a series of such calls by the same actor, or begins a series.
//   - A node that starts a release joins the deployment of that release, or begins a deployment.
//   - A node that has recovered its cluster from a lost majority says so.
//
// Each kind has a limit of its own, so that a program which pauses groups all day pushes out no deployment.

const (
	notableKept = 5_000 // of each kind
	// joinableKept is how many series or deployments of a kind can go on side by side.
	joinableKept = 8
	// A record names at most so many jobs and nodes.
	jobsNamed  = 5
	nodesNamed = 32

	// A series ends after seriesGap without a call, and at the latest after seriesLength.
	seriesGap    = minute
	seriesLength = 60 * minute
)

// chronosActor is the actor of the changes that Chronos makes by itself.
const chronosActor = "chronos"

// actorForExecution returns the actor that a cancel or a redrive leaves in an execution.
func (e *entry) actorForExecution() string {
	if !e.follows(executionsNameActors) {
		return ""
	}
	return e.cmd.Actor
}

// noteCommand records what an applied command has changed. Changes of single jobs go through noteJobChange.
func (e *entry) noteCommand(c *command.Command, res *command.Result) error {
	switch {
	case res.Code != command.Code_CODE_OK:
		return nil
	case c.PartOf != nil && c.GetOpen() != nil:
		return e.noteRelease(c.PartOf, c.GetOpen().Node)
	case c.PartOf.GetKind() == store.NotableKind_NOTABLE_RECOVERED:
		return e.noteRecovery(c.PartOf)
	case !res.Changed:
		return nil
	case c.PartOf != nil:
		return e.countInBulkAction(c, res)
	}
	// A cancel, a redrive or a group's schedule without an actor, and CancelTrigger, are a program's routine work, and
	// are not recorded.
	switch b := c.Body.(type) {
	case *command.Command_PauseGroup:
		return e.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_PAUSED, Actor: c.Actor, Note: c.Note, Group: b.PauseGroup.Group}, b.PauseGroup.Job)
	case *command.Command_ResumeGroup:
		return e.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_RESUMED, Actor: c.Actor, Group: b.ResumeGroup.Group}, b.ResumeGroup.Job)
	case *command.Command_ScheduleGroup:
		if c.Actor != "" {
			return e.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_SCHEDULED, Actor: c.Actor, Group: b.ScheduleGroup.Group}, b.ScheduleGroup.Job)
		}
	case *command.Command_UnscheduleGroup:
		if c.Actor != "" {
			return e.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_UNSCHEDULED, Actor: c.Actor, Group: b.UnscheduleGroup.Group}, b.UnscheduleGroup.Job)
		}
	case *command.Command_Cancel:
		if c.Actor != "" && !b.Cancel.UnlessStarted {
			return e.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_CANCELED, Actor: c.Actor}, b.Cancel.Job)
		}
	case *command.Command_Redrive, *command.Command_MakeUp:
		if c.Actor != "" {
			return e.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_REDRIVEN, Actor: c.Actor}, cmp.Or(c.GetRedrive().GetJob(), c.GetMakeUp().GetJob()))
		}
	}
	return nil
}

var notableKindOf = map[command.ChangeKind]store.NotableKind{
	command.JobPut: store.NotableKind_NOTABLE_JOBS_EDITED, command.JobDeleted: store.NotableKind_NOTABLE_JOBS_DELETED,
	command.JobPaused: store.NotableKind_NOTABLE_JOBS_PAUSED, command.JobResumed: store.NotableKind_NOTABLE_JOBS_RESUMED,
}

// noteJobChange records the change of a job, unless it is routine or a part of a bulk action.
func (e *entry) noteJobChange(c command.Change) error {
	isCreation := c.Kind == command.JobPut && c.Replaces == 0
	isUpkeep := e.cmd.Actor == chronosActor // such as the end of a timed pause, which can concern every job
	isInBulkAction := e.cmd.PartOf != nil && !c.Self
	if isCreation || isUpkeep || isInBulkAction {
		return nil
	}
	if c.Kind == command.JobDeleted {
		if routine, err := e.isRoutineRemoval(c); routine || err != nil {
			return err
		}
	}
	like := &store.Notable{Kind: notableKindOf[c.Kind], Actor: c.Actor, Note: c.Note}
	if c.Self { // its note names an execution, so each job that an outage pauses would begin a series
		like.Actor = chronosActor
		like.Note = ""
	}
	return e.countInSeries(like, c.Job)
}

// isRoutineRemoval reports whether the deletion of a job is too ordinary to record: the job removes itself, the
// program names no actor, or the job's creator removes it unedited. Call it while the store still has the job as it
// was before.
func (e *entry) isRoutineRemoval(c command.Change) (bool, error) {
	if c.Self || c.Actor == "" {
		return true, nil
	}
	old, err := e.tx.Job(c.Job)
	return old.GetVersion() == 1 && old.Actor == c.Actor, err
}

// countInBulkAction adds the effect of a command to the record of its bulk action, which it creates if needed. The
// following commands of the action are counted in memory. No undo has to take that back, because each command is
// complete by then.
func (e *entry) countInBulkAction(c *command.Command, res *command.Result) error {
	job, count := bulkEffect(c, res)
	if count == 0 && c.GetBeginErasure() == nil {
		return nil
	}
	part := c.PartOf
	if n := e.bulkAction; n != nil && n.Number == part.Number && n.Index == part.Index && n.At == part.At && n.Kind == part.Kind {
		e.countEffect(n, job, count)
		return nil
	}
	if err := e.saveBulkAction(); err != nil {
		return err
	}
	n, err := e.tx.Notable(store.NotableIDOf(part))
	if err != nil {
		return err
	}
	if n == nil {
		n = proto.CloneOf(part)
		n.Actor = c.Actor
		if err := e.makeRoomForNotable(n, false); err != nil {
			return err
		}
	}
	if err := e.addToNotable(n, job, count); err != nil {
		return err
	}
	e.bulkAction = n
	return nil
}

// bulkEffect returns how many jobs or executions a command has changed, and the job that the record may name.
func bulkEffect(c *command.Command, res *command.Result) (job string, count uint64) {
	switch b := c.Body.(type) {
	case *command.Command_Backfill:
		return b.Backfill.Job, res.Count
	case *command.Command_MakeUp:
		return b.MakeUp.Job, res.Count
	case *command.Command_CancelBackfill:
		return b.CancelBackfill.Job, res.Count
	case *command.Command_Erase:
		if b.Erase.GetExecution() != "" && res.Count == 0 {
			return "", 1
		}
	}
	// A Delete is not among these, because a declaration has counted the job when it retired it.
	job = cmp.Or(c.GetPut().GetJob(), c.GetPause().GetJob(), c.GetResume().GetJob(), c.GetScheduleGroup().GetJob(),
		c.GetCancel().GetJob(), c.GetRedrive().GetJob(), c.GetRetryNow().GetJob(), c.GetDismiss().GetJob())
	if job == "" {
		return "", 0
	}
	return job, 1
}

// saveBulkAction writes what countInBulkAction has counted in memory.
func (e *entry) saveBulkAction() error {
	n := e.bulkAction
	e.bulkAction = nil
	if n == nil {
		return nil
	}
	return e.tx.PutNotable(n)
}

// countInSeries counts one call in a recent series with the kind, actor, note and group of like. If there is no such
// series, like becomes its record.
func (e *entry) countInSeries(like *store.Notable, job string) error {
	if !e.follows(singleChangesAreNotable) {
		return nil
	}
	n, err := e.findJoinable(like.Kind, func(n *store.Notable) bool {
		isRecent := n.At-seriesGap <= e.now && e.now <= min(n.LastAt+seriesGap, n.At+seriesLength) // the clocks of nodes differ
		return isRecent && !n.Erased && n.Actor == like.Actor && n.Note == like.Note && n.Group == like.Group
	})
	if err != nil {
		return err
	}
	if n == nil {
		n = like
		if err := e.makeRoomForNotable(n, true); err != nil {
			return err
		}
	}
	return e.addToNotable(n, job, 1)
}

// noteRelease records that a node starts with a release, unless it ran the same release before. So an old replica
// that restarts during a rollout does not look like a rollback.
func (e *entry) noteRelease(start *store.Notable, node string) error {
	if e.m.loading != nil { // the backup brings the list
		return nil
	}
	const kind = store.NotableKind_NOTABLE_DEPLOYED
	had, err := e.findJoinable(kind, func(n *store.Notable) bool { return n.Owner == start.Owner && slices.Contains(n.Nodes, node) })
	if err != nil {
		return err
	}
	if had != nil && had.Release == start.Release {
		return nil
	}
	n, err := e.findJoinable(kind, func(n *store.Notable) bool { return n.Owner == start.Owner })
	if err != nil {
		return err
	}
	if n == nil || n.Release != start.Release {
		n = &store.Notable{Kind: kind, Owner: start.Owner, Release: start.Release}
		if err := e.makeRoomForNotable(n, true); err != nil {
			return err
		}
	}
	if len(n.Nodes) == nodesNamed {
		return nil
	}
	n.Nodes = append(n.Nodes, node)
	return e.addToNotable(n, "", 1)
}

// noteRecovery records a recovery once, although several nodes may report it. Its selection identifies it.
func (e *entry) noteRecovery(report *store.Notable) error {
	known, err := e.findJoinable(report.Kind, func(n *store.Notable) bool { return n.Selection == report.Selection })
	if err != nil || known != nil {
		return err
	}
	n := proto.CloneOf(report)
	n.Actor = e.cmd.Actor
	n.Nodes = n.Nodes[:min(len(n.Nodes), nodesNamed)]
	if err := e.makeRoomForNotable(n, true); err != nil {
		return err
	}
	return e.addToNotable(n, "", uint64(len(n.Nodes)))
}

// findJoinable returns the newest series or deployment of a kind that fits, nil if none does.
func (e *entry) findJoinable(kind store.NotableKind, fits func(*store.Notable) bool) (*store.Notable, error) {
	list, err := e.tx.NotableList(kind)
	if err != nil {
		return nil, err
	}
	for _, raw := range list.Joinable {
		id := store.NotableID(raw)
		if !id.IsValid() { // a backup may be forged
			continue
		}
		n, err := e.tx.Notable(id)
		if err != nil {
			return nil, err
		}
		if n != nil && fits(n) {
			return n, nil
		}
	}
	return nil, nil
}

// makeRoomForNotable counts a new record, and removes the oldest of its kind if there are too many. If later
// commands may join the record, it also gives the record its ID. The ID takes no sequence number, because a state
// must still count as unused after a mere start.
func (e *entry) makeRoomForNotable(n *store.Notable, joinable bool) error {
	list, err := e.tx.NotableList(n.Kind)
	if err != nil {
		return err
	}
	list.Added++
	if list.Added-list.Removed > notableKept {
		list.Removed++
		if err := e.tx.DeleteOldestNotable(n.Kind); err != nil {
			return err
		}
	}
	if joinable {
		n.At = e.now
		n.Index = e.index
		n.Number = list.Added
		older := list.Joinable[:min(len(list.Joinable), joinableKept-1)]
		list.Joinable = slices.Insert(older, 0, []byte(store.NotableIDOf(n)))
	}
	return e.tx.PutNotableList(n.Kind, list)
}

// addToNotable counts an effect, and writes the record.
func (e *entry) addToNotable(n *store.Notable, job string, count uint64) error {
	e.countEffect(n, job, count)
	return e.tx.PutNotable(n)
}

// countEffect adds count to a record, and names the job in it unless job is "".
func (e *entry) countEffect(n *store.Notable, job string, count uint64) {
	n.Count += count
	n.LastAt = max(n.LastAt, n.At, e.now)
	switch {
	case job == "" || slices.Contains(n.Jobs, job):
	case len(n.Jobs) < jobsNamed:
		n.Jobs = append(n.Jobs, job)
	default:
		n.MoreJobs = true
	}
}

// eraseInNotable removes a job's name from a notable change, and its texts and actor if c says so. The change keeps
// its time and its count.
func (e *entry) eraseInNotable(job string, c *command.ErasedNotable) (*command.Result, error) {
	id := store.NotableID(c.Id)
	if !id.IsValid() {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: "the command names no change"}, nil
	}
	if err := e.saveBulkAction(); err != nil { // a later save could bring the name back
		return nil, err
	}
	n, err := e.tx.Notable(id)
	if err != nil || n == nil {
		return &command.Result{}, err
	}
	n.Erased = true
	if i := slices.Index(n.Jobs, job); i >= 0 {
		n.Jobs = slices.Delete(n.Jobs, i, i+1)
		n.MoreJobs = true
	}
	if c.Texts {
		n.Group = ""
		n.Selection = ""
		n.Owner = ""
		n.Note = ""
	}
	if c.Actor {
		n.Actor = ""
	}
	if err := e.openErasureRound(); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.tx.PutNotable(n)
}
