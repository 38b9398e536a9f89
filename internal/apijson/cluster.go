package apijson

import (
	"time"

	"github.com/chronos-go/chronos"
)

// Cluster is how the scheduler stands, as the node that answers knows it.
type Cluster struct {
	Now           time.Time         `json:"now" doc:"the clock of the node that answers"`
	Node          string            `json:"node" doc:"who answers"`
	Ready         bool              `json:"ready" doc:"writes are accepted"`
	Running       bool              `json:"running" doc:"jobs fire"`
	Error         string            `json:"error,omitempty" doc:"what stopped the scheduler"`
	Attempts      int               `json:"attempts" doc:"running on this node"`
	Assigned      int               `json:"assigned" doc:"assigned to this node, waiting for their instant"`
	Stuck         int               `json:"stuck" doc:"given up, but their handlers have not returned"`
	PayloadMemory int               `json:"payload_memory,omitempty" doc:"bytes of Options.PayloadMemory that running attempts use"`
	ShortOfMemory int               `json:"short_of_memory,omitempty" doc:"how many jobs have used up their share of it; at most 100"`
	Handlers      []string          `json:"handlers" doc:"registered on this node"`
	Clustered     bool              `json:"clustered" doc:"there may be other nodes"`
	Leader        string            `json:"leader,omitempty" doc:"who leads, as far as this node knows"`
	Leading       bool              `json:"leading" doc:"this node leads"`
	Members       []Member          `json:"members" doc:"all nodes, by name; empty without a cluster"`
	Warnings      []Warning         `json:"warnings,omitempty" doc:"faults of the cluster that a person must repair, the most urgent first"`
	LastContact   time.Time         `json:"last_contact,omitzero" doc:"when this node last had word of a leader"`
	Stale         bool              `json:"stale,omitempty" doc:"this node has lost its leader: what it says of jobs, executions and other nodes is as of last_contact"`
	NextDue       time.Time         `json:"next_due,omitzero" doc:"when anything is due next"`
	BehindSeconds float64           `json:"behind_seconds,omitempty" doc:"how late jobs start because more is due than can be recorded at once; only the leader knows it"`
	Waiting       []Backlog         `json:"waiting" doc:"all that is due and has not started, by what it waits for. It names at most 1000 concurrency keys, and the other keys share one entry"`
	Trouble       map[string]string `json:"trouble,omitempty" doc:"jobs that cannot be scheduled, or are no longer declared and cannot finish, and why"`
	Overdue       int               `json:"overdue" doc:"how many jobs have not succeeded in time (succeed_within), as far as this node knows"`
	OverdueJobs   []string          `json:"overdue_jobs,omitempty" doc:"those that have been so the longest, at most 100"`
	Level         int               `json:"level" doc:"feature level in use"`
	Term          uint64            `json:"term" doc:"grows with every election"`
	AppliedIndex  uint64            `json:"applied_index" doc:"how far this node has applied the log"`
	CommitIndex   uint64            `json:"commit_index" doc:"how far the log is committed"`
	SnapshotIndex uint64            `json:"snapshot_index" doc:"how far the newest snapshot goes"`
	LogBytes      int64             `json:"log_bytes" doc:"written since the newest snapshot"`
	Queue         int               `json:"queue" doc:"commands waiting to be committed"`
	Records       uint64            `json:"records" doc:"in the state"`
	DiskFree      uint64            `json:"disk_free,omitempty" doc:"bytes left on the volume; absent in memory"`
	DiskTotal     uint64            `json:"disk_total,omitempty" doc:"of so many"`
	DiskFull      bool              `json:"disk_full" doc:"new work is refused until there is room; all writes are if the node is not ready"`
	Recovered     string            `json:"recovered,omitempty" doc:"what had to be repaired at the start"`
	Backup        *Backup           `json:"backup,omitempty" doc:"the automatic backups; absent if the scheduler writes none"`
	Restored      *Restored         `json:"restored,omitempty" doc:"the newest restore that has led to this state; absent if there was none"`
	Partial       bool              `json:"partial,omitempty" doc:"the caller may not read all jobs: waiting is empty, next_due is absent, restored has no counts, overdue counts only overdue_jobs, and the handlers of other jobs are left out"`
}

// Warning is a fault of a cluster that a person must repair.
type Warning struct {
	Kind    string   `json:"kind" doc:"other_cluster, unreachable, no_spare_voter, no_room or not_purged; later releases may add kinds"`
	Nodes   []string `json:"nodes,omitempty" doc:"the nodes that the warning is about"`
	Problem string   `json:"problem" doc:"what is wrong, for people"`
	Advice  string   `json:"advice" doc:"what to do"`
}

// Backup is the state of the automatic backups.
type Backup struct {
	Newest  time.Time `json:"newest,omitzero" doc:"time of the newest backup; absent if none is known"`
	Name    string    `json:"name,omitempty" doc:"its name in the store"`
	Overdue bool      `json:"overdue" doc:"changes have had no backup for more than two intervals"`
	Failing bool      `json:"failing" doc:"the last listing or backup of this node failed; the log says why"`
	Taken   bool      `json:"taken,omitempty" doc:"another scheduler has taken the store, so this one writes no backups"`
}

// Restored describes a restore.
type Restored struct {
	Backup     time.Time `json:"backup" doc:"time of the backup; it has all that was acknowledged before"`
	At         time.Time `json:"at" doc:"time of the restore"`
	Complete   bool      `json:"complete" doc:"it was the last backup of a clean stop, so no acknowledged call is lost"`
	RepeatFrom time.Time `json:"repeat_from,omitzero" doc:"calls from this time on may be lost; absent if the restore is complete. It is earlier than backup if the restore before has lost calls, and there was no time to repeat them"`
	Missed     uint64    `json:"missed,omitempty" doc:"due times and triggers that the restore has recorded as missed"`
	Lost       uint64    `json:"lost,omitempty" doc:"unfinished executions that it has ended as lost"`
}

// Member is a node of a cluster.
type Member struct {
	Node         string            `json:"node" doc:"its name"`
	Addr         string            `json:"addr" doc:"where the others reach it"`
	Zone         string            `json:"zone,omitempty" doc:"what may fail together with it"`
	Capacity     int               `json:"capacity" doc:"how many attempts it takes at once; 0: it does not run"`
	Attempts     int               `json:"attempts" doc:"assigned to it"`
	Handlers     []string          `json:"handlers" doc:"that it has"`
	Voter        bool              `json:"voter" doc:"it has a vote"`
	Removed      bool              `json:"removed,omitempty" doc:"it is no member any more"`
	Held         bool              `json:"held,omitempty" doc:"its beats are missing: it gets nothing new"`
	Expired      bool              `json:"expired,omitempty" doc:"its lease has run out"`
	Incarnation  uint64            `json:"incarnation" doc:"grows with every start"`
	Labels       map[string]string `json:"labels,omitempty" doc:"what it is, for placement"`
	Level        int               `json:"level" doc:"feature level that its program knows"`
	LastBeat     time.Time         `json:"last_beat,omitzero" doc:"when the leader heard of it"`
	AppliedIndex uint64            `json:"applied_index" doc:"how far it has applied the log"`
	Behind       uint64            `json:"behind" doc:"entries that the leader had applied beyond that"`
	Delay        Duration          `json:"delay,omitzero" doc:"how long ago the leader had applied the first of those"`
	Differs      bool              `json:"differs,omitempty" doc:"its state was not the leader's"`
	Stale        bool              `json:"stale,omitempty" doc:"there is no recent word of it, so its log, attempts and clock may have changed since last_beat"`
	ClockSkew    Duration          `json:"clock_skew,omitzero" doc:"how far its clock is ahead of the leader's"`
}

// Backlog counts the due executions that wait for the same thing.
type Backlog struct {
	Waiting chronos.Waiting   `json:"waiting,omitempty" doc:"what they wait for"`
	Kind    string            `json:"kind,omitempty" doc:"their kind of work, unless they wait for room or a key"`
	Key     string            `json:"key,omitempty" doc:"of the places that they wait for, if they wait for a key"`
	Handler string            `json:"handler,omitempty" doc:"what a node has to have"`
	Labels  map[string]string `json:"labels,omitempty" doc:"and what else"`
	Node    string            `json:"node,omitempty" doc:"if only this node may run them"`
	Count   int               `json:"count" doc:"how many"`
	Since   time.Time         `json:"since,omitzero" doc:"when the one that is first in line could have started"`
	Nobody  bool              `json:"nobody,omitempty" doc:"no node that runs can run them"`
}

// Recover is a request for a recovery.
type Recover struct {
	Confirmation string `json:"confirmation,omitempty" doc:"the confirmation of the plan to carry out; absent: nothing is changed"`
}

// Recovery is the plan of a recovery.
type Recovery struct {
	Confirmation string     `json:"confirmation" doc:"carries out this plan, and no other"`
	Done         bool       `json:"done" doc:"the plan was carried out; then lost is empty, and newest_write is absent"`
	Survivors    []string   `json:"survivors" doc:"the nodes that go on"`
	Leader       string     `json:"leader" doc:"the survivor with the most complete log"`
	Lost         []LostNode `json:"lost" doc:"the members that are given up"`
	NewestWrite  time.Time  `json:"newest_write,omitzero" doc:"later writes are lost if they have reached only the nodes that are given up"`
}

// LostNode is a member that a recovery gives up.
type LostNode struct {
	Node   string `json:"node" doc:"its name"`
	Reason string `json:"reason" doc:"why, for people"`
}
