package store

import (
	"hash/maphash"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// scheduleBalance checks the schedules of groups in a backup against their jobs, payloads, runs and results. A record
// adds the hash of each thing that it refers to, and that thing takes its hash away. So a million schedules need
// neither memory nor further reads.
type scheduleBalance struct{ schedules, payloads, runs, results uint64 }

var balanceSeed = maphash.MakeSeed()

func hashOfNames(job, group, key string) uint64 {
	return maphash.Comparable(balanceSeed, [...]string{job, group, key})
}

// namesInKey splits a key {prefix}{job}\x00{name}.
func namesInKey(key []byte) (job, name string) {
	job, name, _ = strings.Cut(string(key[len(segmentOf(key)):]), "\x00")
	return job, name
}

// add takes in any record of the backup.
func (b *scheduleBalance) add(key []byte, m Message) {
	switch m := m.(type) {
	case *Schedule:
		job, _ := namesInKey(key)
		b.schedules += m.GroupSchedules * hashOfNames(job, "", "")
	case *GroupSchedule:
		b.addSchedule(key, m)
	case *Payload:
		if isSharedPayload(key) {
			job, name := namesInKey(key)
			b.payloads -= hashOfNames(job, "", name)
		}
	case *Execution:
		if m.KeptForGroup {
			job, exec := namesInKey(key)
			b.results -= hashOfNames(job, m.Group, exec)
		}
		if IsGroupRun(m) && m.Status == Status_STATUS_PENDING {
			job, exec := namesInKey(key)
			b.runs -= hashOfNames(job, m.Group, SharedPayloadKey(KeyGeneration(exec)))
		}
	}
}

func (b *scheduleBalance) addSchedule(key []byte, g *GroupSchedule) {
	job, group := namesInKey(key)
	payloadKey := SharedPayloadKey(g.State.Generation)
	if !g.Removed {
		b.schedules -= hashOfNames(job, "", "")
	}
	if g.PayloadSize > 0 {
		b.payloads += hashOfNames(job, "", payloadKey)
	}
	b.runs += g.State.Active * hashOfNames(job, group, payloadKey)
	for _, exec := range g.State.NewestSuccesses {
		b.results += hashOfNames(job, group, exec)
	}
	if g.LastResult != "" && !slices.Contains(g.State.NewestSuccesses, g.LastResult) {
		b.results += hashOfNames(job, group, g.LastResult)
	}
}

// check returns an error unless all records that add has got match each other.
func (b *scheduleBalance) check() error {
	const format = "the schedules of groups do not match their %s"
	switch {
	case b.schedules != 0:
		return damage.Errorf(format, "jobs")
	case b.payloads != 0:
		return damage.Errorf(format, "payloads")
	case b.runs != 0:
		return damage.Errorf(format, "unfinished runs")
	case b.results != 0:
		return damage.Errorf(format, "last results")
	}
	return nil
}
