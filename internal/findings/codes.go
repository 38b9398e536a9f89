package findings

// Code is chronos.FindingCode, whose comment explains each code.
type Code string

// The codes about nodes, disks and backups.
const (
	SchedulerError Code = "scheduler-error"
	NoLeader       Code = "no-leader"
	DiskFull       Code = "disk-full"
	NotRunning     Code = "not-running"
	OtherCluster   Code = "other-cluster"
	Unreachable    Code = "unreachable"
	NoRoom         Code = "no-room"
	NoSpareVoter   Code = "no-spare-voter"
	NotPurged      Code = "not-purged"
	NotReady       Code = "not-ready"
	NodeDown       Code = "node-down"
	NodeDiffers    Code = "node-differs"
	NodeSilent     Code = "node-silent"
	NodeBehind     Code = "node-behind"
	DiskLow        Code = "disk-low"
	RoomLow        Code = "room-low"
	BackupTaken    Code = "backup-taken"
	BackupOverdue  Code = "backup-overdue"
	BackupFailing  Code = "backup-failing"
	Restored       Code = "restored"
	TornCopy       Code = "torn-copy"
	Stuck          Code = "stuck"
	Crowd          Code = "crowd"
	OldRules       Code = "old-rules"
)

// The codes about work.
const (
	RestoreHeld     Code = "restore-held"
	RestoreLeftOut  Code = "restore-left-out"
	Trouble         Code = "trouble"
	Nobody          Code = "nobody"
	ParallelFull    Code = "parallel-full"
	Hung            Code = "hung"
	ScheduleBlocked Code = "schedule-blocked"
	PausedByFailure Code = "paused-by-failure"
	Blocked         Code = "blocked"
	AttemptsFailing Code = "attempts-failing"
	Failing         Code = "failing"
	Stalled         Code = "stalled"
	Overloaded      Code = "overloaded"
	Overdue         Code = "overdue"
	Dropped         Code = "dropped"
	SignalRefused   Code = "signal-refused"
	Memory          Code = "memory"
	Capacity        Code = "capacity"
	ConcurrencyKey  Code = "concurrency-key"
	GroupBehind     Code = "group-behind"
	Behind          Code = "behind"
	Slower          Code = "slower"
	Paused          Code = "paused"
	GroupsPaused    Code = "groups-paused"
	Incomplete      Code = "incomplete"
)

// Codes has all codes, in the order in which findings of one urgency are listed.
var Codes = []Code{
	SchedulerError, OtherCluster, Unreachable, NoLeader, DiskFull, NotRunning, NoRoom, NodeDiffers, NodeDown, NoSpareVoter,
	NotReady, NodeSilent, NodeBehind, BackupTaken, BackupOverdue, BackupFailing, RoomLow, DiskLow, NotPurged, Restored, TornCopy, RestoreHeld,
	RestoreLeftOut, Trouble, Nobody, ParallelFull, Hung, ScheduleBlocked, PausedByFailure, Blocked, AttemptsFailing, Failing,
	Stalled, Overloaded, Overdue, Dropped, SignalRefused, Stuck, Crowd, Memory, Capacity, ConcurrencyKey, GroupBehind, Behind, Slower, Paused, GroupsPaused, OldRules, Incomplete,
}

// Severity is chronos.Severity.
type Severity string

// The severities.
const (
	Critical Severity = "critical"
	Warning  Severity = "warning"
)

// Severities has all severities, most urgent first.
var Severities = []Severity{Critical, Warning}
