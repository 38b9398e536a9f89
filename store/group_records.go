package store

import (
	"encoding/binary"
	"strings"
)

// The records of groups of triggers: members/ lists the unfinished executions of each group, groups/ counts the
// executions whose time has come, and groupsweeps/ has work on groups that one log entry could not finish. A
// group without unfinished executions has no record in groups/. These records exist from feature level 5 on,
// and grouppauses/ and the UnsuccessfulList from level 6 on.

// GroupID names a group. Name and Node contain no zero byte.
type GroupID struct {
	Job  string
	Name string // "" is the plain group, which has the triggers that name no group
	Node string // a job that runs on every node has the group once for each; "" = any
}

// GroupList is one of the lists of a group's members.
type GroupList byte

// The lists of a group.
const (
	TimedList  GroupList = 't' // triggers that wait for their time
	LineList   GroupList = 'l' // executions that wait for earlier ones of the group
	ActiveList GroupList = 'a' // executions that have left the line
	RetryList  GroupList = 'r' // active ones whose next attempt waits for the group's turn

	UnsuccessfulList GroupList = 'u' // ended executions that can be redriven, until a trigger supersedes them
)

// Member is an entry of a group's list. Lists are in the order of positions.
type Member struct {
	Group    GroupID
	List     GroupList
	Position uint64
	Exec     string
}

// SweepKind says what a sweep does.
type SweepKind byte

// The kinds of sweeps.
const (
	SweepReplace   SweepKind = 'r' // ends or supersedes the members of a group
	SweepCancel    SweepKind = 'c' // skips those in its line, and cancels the active ones
	SweepTerminate SweepKind = 't' // skips those in its line, and terminates the active ones
	SweepEarly     SweepKind = 'e' // has those in its line wait for their time again, if that has not come
	SweepLostNode  SweepKind = 'n' // ends the executions in its line, because their node was removed while the group had no contender
	SweepAdvance   SweepKind = 'a' // looks at the lines of all groups of a job; the group has no name

	SweepUnschedule SweepKind = 'u' // cancels its scheduled runs that have not started
)

// GroupSweepID names a sweep.
type GroupSweepID struct {
	Group GroupID
	Kind  SweepKind
}

// appendGroup appends {name}\x00{node}\x00.
func appendGroup(key []byte, g GroupID) []byte {
	key = append(append(key, g.Name...), 0)
	return append(append(key, g.Node...), 0)
}

// cutGroup reverses appendGroup, and returns what follows.
func cutGroup(job, text string) (g GroupID, rest string, err error) {
	name, text, hasName := strings.Cut(text, "\x00")
	node, rest, hasNode := strings.Cut(text, "\x00")
	if !hasName || !hasNode {
		return g, "", errKey
	}
	return GroupID{Job: job, Name: name, Node: node}, rest, nil
}

// appendGroupRecordKey appends groups/{job}\x00{name}\x00{node}\x00.
func appendGroupRecordKey(key []byte, g GroupID) []byte {
	return appendGroup(appendJobPrefix(key, prefixGroups, g.Job), g)
}

// appendListPrefix appends members/{job}\x00{list}, below which are the lists of all groups of the job.
func appendListPrefix(key []byte, job string, list GroupList) []byte {
	return append(appendJobPrefix(key, prefixMembers, job), byte(list))
}

// appendMemberKey appends members/{job}\x00{list}{name}\x00{node}\x00{position}.
func appendMemberKey(key []byte, m Member) []byte {
	return binary.BigEndian.AppendUint64(appendGroup(appendListPrefix(key, m.Group.Job, m.List), m.Group), m.Position)
}

// parseMemberKey reverses appendMemberKey. Exec is in the record.
func parseMemberKey(key []byte) (Member, error) {
	job, rest, err := parseJobKey(prefixMembers, key)
	if err != nil || rest == "" {
		return Member{}, errKey
	}
	g, position, err := cutGroup(job, rest[1:])
	if err != nil || len(position) != 8 {
		return Member{}, errKey
	}
	return Member{Group: g, List: GroupList(rest[0]), Position: binary.BigEndian.Uint64([]byte(position))}, nil
}

// groupSweepKey returns the key groupsweeps/{job}\x00{kind}{name}\x00{node}\x00.
func groupSweepKey(id GroupSweepID) []byte {
	return appendGroup(append(jobPrefix(prefixGroupSweeps, id.Group.Job), byte(id.Kind)), id.Group)
}

// TimedMember returns the entry that a grouped trigger has while it waits for its time.
func TimedMember(job, exec string, x *Execution) Member {
	return Member{Group: GroupID{Job: job, Name: x.Group}, List: TimedList, Position: x.GroupPosition, Exec: exec}
}

// UnsuccessfulMember returns the entry of an execution in the UnsuccessfulList of its group.
func UnsuccessfulMember(job, exec string, x *Execution) Member {
	return Member{Group: GroupID{Job: job, Name: x.Group, Node: x.Target}, List: UnsuccessfulList, Position: x.UnsuccessfulPosition, Exec: exec}
}

// Group reads the record of a group.
func (r records) Group(g GroupID) (*Group, error) {
	return read[Group](r.src, appendGroupRecordKey(r.keyBuffer, g))
}

// PutGroup writes the record of a group.
func (t *Tx) PutGroup(g GroupID, rec *Group) error {
	return t.Put(appendGroupRecordKey(t.keyBuffer, g), rec)
}

// DeleteGroup removes the record of a group.
func (t *Tx) DeleteGroup(g GroupID) error { return t.Delete(appendGroupRecordKey(t.keyBuffer, g)) }

// Groups calls fn with the groups of a job that have a record, in order, from the group from on.
func (r records) Groups(from GroupID, fn func(GroupID) bool) error {
	prefix := jobPrefix(prefixGroups, from.Job)
	return r.src.Scan(prefix, appendGroupRecordKey(nil, from), func(key []byte, _ func(Message) error) (bool, error) {
		g, _, err := cutGroup(from.Job, string(key[len(prefix):]))
		return err == nil && fn(g), err
	})
}

// AllGroups calls fn with the record of each group of a job, starting at the group from. If job is "", it lists
// the groups of all jobs. A record is valid within fn only.
func (r *Reader) AllGroups(job string, from GroupID, fn func(GroupID, *Group) bool) error {
	prefix := []byte(prefixGroups)
	rec := &Group{}
	if job != "" {
		prefix = jobPrefix(prefixGroups, job)
	}
	return r.Scan(prefix, appendGroupRecordKey(nil, from), func(key []byte, decode func(Message) error) (bool, error) {
		job, rest, _ := strings.Cut(string(key[len(prefixGroups):]), "\x00")
		g, _, err := cutGroup(job, rest)
		if err == nil {
			err = decode(rec)
		}
		return err == nil && fn(g, rec), err
	})
}

// GroupsNamed returns the IDs under which a job has records for a group name. A job that runs on every node can
// have a record for each node; other jobs have at most one.
func (r records) GroupsNamed(job, name string) (found []GroupID, err error) {
	ofJob := jobPrefix(prefixGroups, job)
	err = r.src.Scan(append(append(ofJob, name...), 0), nil, func(key []byte, _ func(Message) error) (bool, error) {
		g, _, err := cutGroup(job, string(key[len(ofJob):]))
		found = append(found, g)
		return true, err
	})
	return found, err
}

// InsertMember adds an entry to a group's list. The list must not have one at its position; see NoExecution.
func (t *Tx) InsertMember(m Member) error {
	key := appendMemberKey(t.keyBuffer, m)
	if err := t.assumeAbsent(key); err != nil {
		return err
	}
	return t.Put(key, &Reference{Execution: m.Exec})
}

// DeleteMember removes an entry from a group's list.
func (t *Tx) DeleteMember(m Member) error { return t.Delete(appendMemberKey(t.keyBuffer, m)) }

// MemberAt returns the execution at the position of m in its list, "" if there is none.
func (r records) MemberAt(m Member) (exec string, err error) {
	ref, err := read[Reference](r.src, appendMemberKey(r.keyBuffer, m))
	return ref.GetExecution(), err
}

// Members calls fn with the entries of one list of one group, from the position of from on.
func (r records) Members(from Member, fn func(Member) bool) error {
	return r.members(appendGroup(appendListPrefix(nil, from.Group.Job, from.List), from.Group), from, fn)
}

// MembersOfJob is like Members, but continues with the same list of the job's later groups.
func (r records) MembersOfJob(from Member, fn func(Member) bool) error {
	return r.members(appendListPrefix(nil, from.Group.Job, from.List), from, fn)
}

func (r records) members(prefix []byte, from Member, fn func(Member) bool) error {
	var start []byte // nil lets the store begin at the floor
	if from.Group.Name != "" || from.Position != 0 {
		start = appendMemberKey(nil, from)
	}
	return r.src.Scan(prefix, start, func(key []byte, decode func(Message) error) (bool, error) {
		m, err := parseMemberKey(key)
		if err != nil {
			return false, err
		}
		ref := &Reference{}
		if err := decode(ref); err != nil {
			return false, err
		}
		m.Exec = ref.Execution
		return fn(m), nil
	})
}

// GroupSweep reads the record of a sweep.
func (r records) GroupSweep(id GroupSweepID) (*GroupSweep, error) {
	return read[GroupSweep](r.src, groupSweepKey(id))
}

// PutGroupSweep writes the record of a sweep.
func (t *Tx) PutGroupSweep(id GroupSweepID, s *GroupSweep) error { return t.Put(groupSweepKey(id), s) }

// DeleteGroupSweep removes the record of a sweep.
func (t *Tx) DeleteGroupSweep(id GroupSweepID) error { return t.Delete(groupSweepKey(id)) }

// GroupSweeps calls fn with each sweep that is under way.
func (r records) GroupSweeps(fn func(GroupSweepID)) error {
	return r.src.Scan([]byte(prefixGroupSweeps), nil, func(key []byte, _ func(Message) error) (bool, error) {
		job, rest, err := parseJobKey(prefixGroupSweeps, key)
		if err != nil || rest == "" {
			return false, errKey
		}
		g, _, err := cutGroup(job, rest[1:])
		if err == nil {
			fn(GroupSweepID{Group: g, Kind: SweepKind(rest[0])})
		}
		return true, err
	})
}

// appendGroupPauseKey appends grouppauses/{job}\x00{name}.
func appendGroupPauseKey(key []byte, job, name string) []byte {
	return append(appendJobPrefix(key, prefixGroupPauses, job), name...)
}

// GroupPause reads the pause of a group, nil if it is not paused.
func (r records) GroupPause(job, name string) (*GroupPause, error) {
	return read[GroupPause](r.src, appendGroupPauseKey(r.keyBuffer, job, name))
}

// PutGroupPause writes the pause of a group.
func (t *Tx) PutGroupPause(job, name string, p *GroupPause) error {
	return t.Put(appendGroupPauseKey(t.keyBuffer, job, name), p)
}

// DeleteGroupPause removes the pause of a group.
func (t *Tx) DeleteGroupPause(job, name string) error {
	return t.Delete(appendGroupPauseKey(t.keyBuffer, job, name))
}

// NextJobWithGroupPause returns the first job that has a paused group, starting at the ID from, or "" if there
// is none. To continue after a job, append a zero byte to its ID.
func (r *Reader) NextJobWithGroupPause(from string) (job string, err error) {
	return r.nextJobWith(prefixGroupPauses, from)
}

// nextJobWith is NextJobWithGroupPause for any kind of record with keys {prefix}{job}\x00{name}.
func (r *Reader) nextJobWith(prefix, from string) (job string, err error) {
	start := prefix + strings.ReplaceAll(from, "\x00", "\x01") // sorts after all keys of the job to skip
	err = r.src.Scan([]byte(prefix), []byte(start), func(key []byte, _ func(Message) error) (bool, error) {
		job, _, _ = strings.Cut(string(key[len(prefix):]), "\x00")
		return false, nil
	})
	return job, err
}

// GroupPauses calls fn with the paused groups of a job, in the order of their names, from the name from on.
func (r records) GroupPauses(job, from string, fn func(name string, p *GroupPause) bool) error {
	prefix := jobPrefix(prefixGroupPauses, job)
	var start []byte // nil lets the store begin at the floor
	if from != "" {
		start = appendGroupPauseKey(nil, job, from)
	}
	return r.src.Scan(prefix, start, func(key []byte, decode func(Message) error) (bool, error) {
		p := &GroupPause{}
		if err := decode(p); err != nil {
			return false, err
		}
		return fn(string(key[len(prefix):]), p), nil
	})
}
