package store

// OverlapIsForItems reports whether the program has set Job.Overlap although the job has no due times.
func OverlapIsForItems(def *Definition, st *Schedule) bool {
	isChosen := def.Overlap != Overlap_OVERLAP_SKIP || SkipIsChosen(def)
	return isChosen && def.Schedule == "" && !HasGroupSeries(st)
}

// ChooseSkip notes in a definition without a TriggerOverlap that its program has written OverlapSkip, which is also the
// default. That matters from feature level 10 on, but a job that is stored before must keep its meaning, and nodes of level 9
// refuse new fields. So the note is a value that they do not read: TriggerOverlap without HasTriggerOverlap.
func ChooseSkip(def *Definition) { def.TriggerOverlap = Overlap_OVERLAP_QUEUE }

// UnchooseSkip removes the note of ChooseSkip.
func UnchooseSkip(def *Definition) { def.TriggerOverlap = 0 }

// SkipIsChosen reports whether a definition has the note of ChooseSkip.
func SkipIsChosen(def *Definition) bool {
	return !def.HasTriggerOverlap && def.TriggerOverlap == Overlap_OVERLAP_QUEUE
}
