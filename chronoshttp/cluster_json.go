package chronoshttp

import (
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// staleAfter is the time without word of its leader after which the state of a node that is not ready counts as stale.
const staleAfter = 5 * time.Second

// isStale reports whether the state of a node may be older than that of its cluster.
func isStale(st chronos.NodeStatus) bool {
	isClustered := st.Members != nil
	isOutOfTouch := !st.Ready && time.Since(st.LastContact) > staleAfter
	return isClustered && (st.Leader == "" || isOutOfTouch)
}

// showStatus converts the status of a node to the form that the API returns.
func showStatus(st chronos.NodeStatus) apijson.Cluster {
	out := apijson.Cluster{
		Now: time.Now().UTC(), Node: st.Node, Ready: st.Ready, Running: st.Running,
		Attempts: st.Attempts, Assigned: st.Assigned, Stuck: st.Stuck, Handlers: append([]string{}, st.Handlers...),
		PayloadMemory: st.PayloadMemory, ShortOfMemory: len(st.ShortOfMemory),
		Clustered: st.Members != nil, Leader: st.Leader, Leading: st.Leading, LastContact: st.LastContact, NextDue: st.NextDue,
		Members: make([]apijson.Member, len(st.Members)), Waiting: make([]apijson.Backlog, len(st.Waiting)), Trouble: st.Trouble,
		BehindSeconds: st.Behind.Seconds(), Overdue: st.Overdue, OverdueJobs: st.OverdueJobs, DiskFree: st.DiskFree, DiskTotal: st.DiskTotal,
		Level: st.Level, Term: st.Term, AppliedIndex: st.AppliedIndex, CommitIndex: st.CommitIndex, SnapshotIndex: st.SnapshotIndex,
		LogBytes: st.LogBytes, Queue: st.Queue, Records: st.Records, DiskFull: st.DiskFull, Recovered: st.Recovered,
	}
	out.Stale = isStale(st)
	if st.Err != nil {
		out.Error = st.Err.Error()
	}
	if b := st.Backup; b != nil { // without the error's text, which a user's store may fill with a signed URL
		out.Backup = &apijson.Backup{
			Newest: b.Newest, Name: b.Name, Overdue: b.Overdue, Failing: b.Err != nil,
			Taken: errors.Is(b.Err, chronos.ErrConflict),
		}
	}
	if r := st.Restored; r != nil {
		out.Restored = &apijson.Restored{Backup: r.Backup, At: r.At, Complete: r.Complete, RepeatFrom: r.RepeatFrom, Missed: r.Missed, Lost: r.Lost}
	}
	for _, w := range st.Warnings {
		out.Warnings = append(out.Warnings, apijson.Warning{Kind: string(w.Kind), Nodes: w.Nodes, Problem: w.Problem, Advice: w.Advice})
	}
	for i, m := range st.Members {
		out.Members[i] = apijson.Member{
			Node: m.Node, Addr: m.Addr, Zone: m.Zone, Capacity: m.Capacity, Attempts: m.Attempts, Handlers: append([]string{}, m.Handlers...), Voter: m.Voter,
			Removed: m.Removed, Held: m.Held, Expired: m.Expired, Incarnation: m.Incarnation, Labels: m.Labels, Level: m.Level,
			LastBeat: m.LastBeat, AppliedIndex: m.AppliedIndex, Behind: m.Behind, Delay: apijson.Duration(m.Delay), Differs: m.Differs,
			ClockSkew: apijson.Duration(m.ClockSkew.Round(time.Second)), Stale: out.Stale || m.Removed || m.Held || m.Expired || m.LastBeat.IsZero(),
		}
	}
	for i, b := range st.Waiting {
		out.Waiting[i] = apijson.Backlog{
			Waiting: b.Waiting, Kind: b.Kind, Key: b.Key, Handler: b.Handler, Labels: b.Labels, Node: b.Node, Count: b.Count,
			Since: b.Since, Nobody: b.Nobody,
		}
	}
	return out
}
