package chronos

import (
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
)

// needs returns the feature level that a job needs, and the field that needs it. Each field needs the
// level that introduced it, because older programs in the cluster would not understand it.
func (j *Job) needs() commit.Need {
	p := j.Placement
	switch {
	case j.Parallel != 0:
		return commit.Need{Level: raftfsm.Level6, Field: "Job.Parallel"}
	case j.PauseGroupOnFailure:
		return commit.Need{Level: raftfsm.Level6, Field: "Job.PauseGroupOnFailure"}
	case j.Webhook != nil && j.Webhook.SecretURL != "":
		return commit.Need{Level: raftfsm.Level5, Field: "Job.Webhook.SecretURL"}
	case j.RunAtStart:
		return commit.Need{Level: raftfsm.Level5, Field: "Job.RunAtStart"}
	case j.Concurrency.PerGroup != 0:
		return commit.Need{Level: raftfsm.Level5, Field: "Job.Concurrency.PerGroup"}
	case j.Overlap == OverlapQueue:
		return commit.Need{Level: raftfsm.Level4, Field: "Job.Overlap"}
	case j.TriggerOverlap != "":
		return commit.Need{Level: raftfsm.Level4, Field: "Job.TriggerOverlap"}
	case !j.Follow.isZero():
		return commit.Need{Level: raftfsm.Level4, Field: "Job.Follow"}
	case j.Concurrency.Rate != 0:
		return commit.Need{Level: raftfsm.Level4, Field: "Job.Concurrency.Rate"}
	case j.PauseAfterFailures != 0:
		return commit.Need{Level: raftfsm.Level4, Field: "Job.PauseAfterFailures"}
	case j.Retention.Versions != 0:
		return commit.Need{Level: raftfsm.Level4, Field: "Job.Retention.Versions"}
	case j.Retry.MaxLost != 0:
		return commit.Need{Level: raftfsm.Level3, Field: "Job.Retry.MaxLost"}
	case schedule.NeedsLevel3(j.Schedule.builder.Specs()):
		return commit.Need{Level: raftfsm.Level3, Field: "Job.Schedule"}
	case j.Webhook != nil && len(j.Webhook.RetryCodes) > 0:
		return commit.Need{Level: raftfsm.Level3, Field: "Job.Webhook.RetryCodes"}
	case j.RunOnFullDisk:
		return commit.Need{Level: raftfsm.Level3, Field: "Job.RunOnFullDisk"}
	case len(p.Labels) > 0 || p.EveryNode || p.Sticky:
		return commit.Need{Level: raftfsm.Level2, Field: "Job.Placement"}
	case j.Concurrency.Key != "":
		return commit.Need{Level: raftfsm.Level2, Field: "Job.Concurrency"}
	case j.SucceedWithin != 0:
		return commit.Need{Level: raftfsm.Level2, Field: "Job.SucceedWithin"}
	}
	return commit.Need{Level: raftfsm.LevelFirst, Field: ""}
}

// needs returns the feature level that a trigger needs.
func (req TriggerRequest) needs() commit.Need {
	switch {
	case req.Group != "":
		return commit.Need{Level: raftfsm.Level5, Field: "TriggerRequest.Group"}
	case req.Overlap == OverlapQueue:
		return commit.Need{Level: raftfsm.Level4, Field: "TriggerRequest.Overlap"}
	case !req.At.IsZero():
		return commit.Need{Level: raftfsm.Level4, Field: "TriggerRequest.At"}
	}
	return commit.Need{}
}
