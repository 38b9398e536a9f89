package backups

import (
	"time"
)

// A program or its platform may end each start before the holders have been silent for lockSilence. So each lock file
// that a start writes records how long they have been silent so far, and the next start continues that count. The pause
// between two starts does not count, because the store may have failed then. A holder that answers has a new file, to
// which the earlier silence does not apply.

// A silence says for how long some holders have left a probe unanswered.
type silence struct {
	files  uint64 // the digest of their newest files; 0 in the probes of formats 1 to 6
	length time.Duration
}

// mark encodes a silence in the two numbers of a lock file's name. Only with lockClosed do they name a backup.
func (s silence) mark() backupMark {
	return backupMark{rank: uint64(s.length.Milliseconds()), index: s.files}
}

// silence decodes what a file says about the other holders.
func (f lockFile) silence() silence {
	if f.kind == lockClosed {
		return silence{}
	}
	return silence{files: f.saved.index, length: time.Duration(f.saved.rank) * time.Millisecond}
}

// digestOf returns a hash of the names of files, whatever their order.
func digestOf(files []lockFile) (digest uint64) {
	for _, f := range files {
		digest += hash(f.name)
	}
	return digest
}

// silenceOf returns for how long all of some holders have been silent.
func (w *Wait) silenceOf(holders []lockFile) silence {
	if len(holders) == 0 {
		return silence{}
	}
	s := silence{files: digestOf(holders), length: lockAbandoned}
	for _, f := range holders {
		since, wasProbed := w.silentSince[f.name]
		if !wasProbed {
			s.length = 0
			break
		}
		s.length = min(s.length, time.Since(since))
	}
	return s
}

// earlierSilence returns for how long the holders have been silent according to the files of earlier starts.
func (w *Wait) earlierSilence(all lockFiles) (length time.Duration) {
	holders := digestOf(all.heldByOthers(w.lock.holder()))
	for _, files := range all {
		for _, f := range files {
			if s := f.silence(); s.files == holders {
				length = max(length, s.length)
			}
		}
	}
	return length
}

// inheritSilence takes over the silence that earlier starts have recorded, if it has reached the limit. This start then
// needs no probe of its own.
func (w *Wait) inheritSilence(all lockFiles) {
	earlier := w.earlierSilence(all)
	if earlier < w.silenceLimit() {
		return
	}
	for _, f := range all.heldByOthers(w.lock.holder()) {
		w.silentSince[f.name] = time.Now().Add(-earlier)
	}
}

// extendsWait reports whether this start keeps probing although the holders have been silent long enough.
//
// A platform may kill each start after its wait, in the middle of its restore. Each then leaves a new lock, for which
// the next start has to wait, too. So when the locks of dead schedulers accumulate, a start waits longer. If it is
// killed before it takes the lock, the next start need not wait at all, and has all its time for the restore. Only
// every second start extends its wait, because the longer wait may itself be what leaves the restore too little time.
func (w *Wait) extendsWait(holders []lockFile) bool {
	if w.probedAt.IsZero() {
		return false
	}
	schedulers := map[uint64]bool{}
	for _, f := range holders {
		schedulers[f.scheduler] = true
	}
	failedStarts := len(schedulers) - 1
	extends := failedStarts > 0 && failedStarts%2 == 0
	return extends && w.silenceOf(holders).length < time.Duration(failedStarts)*w.silenceLimit()
}
