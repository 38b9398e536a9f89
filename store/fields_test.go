package store

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

func TestFieldNumbers(t *testing.T) {
	type numbers = map[protoreflect.Name]protowire.Number
	for m, fields := range map[Message]numbers{
		&Job{}:           {"version": jobVersion, "definition": jobDefinition, "deleted": jobDeleted, "kind": jobKind},
		&Definition{}:    {"description": definitionDescription, "labels": definitionLabels, "run_at_start": definitionRunAtStart},
		&Label{}:         {"key": labelKey, "value": labelValue},
		&GroupSchedule{}: {"state": groupScheduleState},
		&Execution{}: {
			"due": executionDue, "status": executionStatus, "ended_at": executionEndedAt, "wait": executionWait,
			"failures": executionFailures, "losses": executionLosses, "key": executionIdemKey, "group": executionGroup,
			"token": executionToken, "lock_mode": executionLockMode, "ready_at": executionReadyAt, "attempts": executionAttempts,
			"attempts_before_redrive": executionRedriven, "sleeping": executionSleeping, "kind": executionKind, "standby": executionStandby,
			"dismissed": executionDismissed,
		},
		&Schedule{}: {
			"paused": schedulePaused, "active": scheduleActive, "buffer": scheduleBuffer, "failures": scheduleFailures,
			"queued": scheduleQueued, "active_grouped": scheduleGrouped, "next_due": scheduleNextDue, "next_due_is_packed": schedulePacked,
		},
	} {
		message := m.ProtoReflect().Descriptor()
		for name, number := range fields {
			if f := message.Fields().ByName(name); f == nil || f.Number() != number {
				t.Errorf("%s.%s is read as field %d, and record.proto has %v", message.Name(), name, number, f)
			}
		}
	}
}

func TestMalformedFieldsAreRefused(t *testing.T) {
	for name, b := range map[string][]byte{"in a tag": {0x80}, "in a number": {jobVersion << 3, 0x80}, "in bytes": {jobDefinition<<3 | 2, 5}} {
		if newJobHeadDecoder().UnmarshalVT(b) == nil {
			t.Errorf("a record that ends %s is accepted", name)
		}
	}
}
