package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestPriorityOutweighsTimeOnlyAmongDueTasks(t *testing.T) {
	at := func(minute int64, priority int32) task {
		return task{store.DueEntry{At: minute * int64(time.Minute)}, rank{priority: priority}}
	}
	want := []task{at(10, 100), at(1, 0), at(5, 1), at(11, 0), at(12, 100)}
	got := slices.Clone(want)
	slices.Reverse(got)
	sortTasks(got, int64(10*time.Minute))
	if !slices.Equal(got, want) {
		t.Errorf("the order is %v, want %v", got, want)
	}
}
