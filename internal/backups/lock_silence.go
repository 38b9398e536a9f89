package backups

import (
	"context"
	"os"
	"time"
)

// A program or its platform may end each start before the holders have been silent for lockSilence. So each question
// says for how long they have been silent so far, and the next start counts on from there. That compares no clocks of
// two machines. A holder that answers has a new file, to which the earlier questions do not apply.

// A silence says for how long some holders have left a question without an answer.
type silence struct {
	files  uint64 // the digest of their newest files; 0 in the question of an older release
	length time.Duration
	host   uint32 // the hash of the asking machine's name
}

// mark encodes a silence in the two numbers of a lock file's name. Older releases read these only with lockClosed.
func (s silence) mark() backupMark {
	return backupMark{rank: uint64(s.host)<<32 | uint64(uint32(s.length.Milliseconds())), index: s.files}
}

// silence decodes what a question says about the holders.
func (f lockFile) silence() silence {
	return silence{files: f.saved.index, length: time.Duration(uint32(f.saved.rank)) * time.Millisecond, host: uint32(f.saved.rank >> 32)}
}

// digestOf returns a hash of the names of files, whatever their order.
func digestOf(files []lockFile) (digest uint64) {
	for _, f := range files {
		digest += hash(f.name)
	}
	return digest
}

// thisHost returns the hash of this machine's name, or 0 if the name does not tell it from other machines.
func thisHost() uint32 {
	name, err := os.Hostname()
	if err != nil || name == "localhost" {
		return 0
	}
	return uint32(hash(name))
}

// silenceOf returns for how long all of some holders have been silent.
func (w *Wait) silenceOf(holders []lockFile) silence {
	s := silence{files: digestOf(holders), length: lockAbandoned, host: w.host}
	for _, f := range holders {
		asked, wasAsked := w.asked[f.name]
		if !wasAsked {
			s.length = 0
			break
		}
		s.length = min(s.length, time.Since(asked))
	}
	return s
}

// earlierSilence returns for how long the holders have been silent according to the questions of earlier starts.
func (w *Wait) earlierSilence(ctx context.Context, all lockFiles) (length time.Duration) {
	files := digestOf(all.heldByOthers(w.lock.holder()))
	for _, q := range all.questions() {
		s := q.silence()
		if s.files != files {
			continue
		}
		length = max(length, s.length)
		if s.host == w.host && s.host != 0 { // the same clock, so the pause between the starts is known
			pause := time.Since(q.time) - time.Second // the name has whole seconds
			length = max(length, min(s.length+pause, w.unwatchedLimit(ctx)))
		}
	}
	return length
}

// acceptFullSilence spares this start its own question if earlier starts have already waited long enough.
func (w *Wait) acceptFullSilence(ctx context.Context, all lockFiles) {
	earlier := w.earlierSilence(ctx, all)
	if earlier < w.silenceLimit() {
		return
	}
	for _, f := range all.heldByOthers(w.lock.holder()) {
		w.asked[f.name] = time.Now().Add(-earlier)
	}
}

// unwatchedLimit returns up to which length a pause between starts may add to a silence. In the pause, the store may
// have failed, or the clock may have been set. So a start watches the holders for most of the time that it has, and
// the starts together at least until a holder would have repeated a failed request.
func (w *Wait) unwatchedLimit(ctx context.Context) time.Duration {
	watched := max(timeLeft(ctx)/3*2, lockRetry+lockPoll)
	return w.silenceLimit() - watched
}
