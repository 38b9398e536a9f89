package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
)

var voteSettings = []string{keyVoteTerm, keyVoteCandidate}

// logWith returns the path of a new log in which Raft has also stored some settings.
func logWith(t *testing.T, settings ...string) string {
	t.Helper()
	draft := &logDraft{dir: t.TempDir(), logID: "l", nodeID: "n", term: 1, noSync: true}
	draft.fill = func(l *LogStore) (err error) {
		for _, name := range settings {
			err = errors.Join(err, l.SetUint64([]byte(name), 7))
		}
		return err
	}
	if err := draft.write(); err != nil {
		t.Fatal(err)
	}
	return draft.path()
}

// changeBolt changes a file as another version of raft-boltdb may, without the checksums of LogStore.
func changeBolt(t *testing.T, path string, change func(*bbolt.Tx) error) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoFreelistSync: true, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Update(change), db.Close()); err != nil {
		t.Fatal(err)
	}
}

func addOwnNames(tx *bbolt.Tx) error {
	outer, err := tx.CreateBucket([]byte("meta"))
	if err != nil {
		return err
	}
	inner, err := outer.CreateBucket([]byte(logsBucket)) // which has no entries
	if err != nil {
		return err
	}
	err = inner.Put([]byte("key"), make([]byte, 9000))
	for _, name := range []string{"Created", "Format", "FirstIndexAt"} { // the last is as long as the names of a vote
		err = errors.Join(err, tx.Bucket([]byte(settingsBucket)).Put([]byte(name), []byte{2}))
	}
	return err
}

func TestNewNamesAreNoDamage(t *testing.T) {
	for _, vote := range [][]string{nil, voteSettings} {
		path := logWith(t, append([]string{"CommitIndex", "PreVoteTerm"}, vote...)...)
		changeBolt(t, path, addOwnNames)
		if err := checkBoltFile(path); err != nil {
			t.Errorf("with the settings %q: %v", vote, err)
		}
	}
}

// Bolt walks through all buckets when it opens a file, so the check must reach those within an unknown one.
func TestUnknownBucketsAreCheckedToTheirEnd(t *testing.T) {
	for depth, isSound := range map[int]bool{boltDepthMax: true, boltDepthMax + 1: false} {
		path := logWith(t)
		changeBolt(t, path, func(tx *bbolt.Tx) error {
			bucket, err := tx.CreateBucket([]byte("meta"))
			for i := 1; i < depth && err == nil; i++ {
				bucket, err = bucket.CreateBucket([]byte("inner"))
			}
			return err
		})
		if err := checkBoltFile(path); (err == nil) != isSound {
			t.Errorf("%d buckets within each other: %v", depth, err)
		}
	}
}

func TestEachWrongBitInANameIsDamage(t *testing.T) {
	path := logWith(t, voteSettings...)
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Concat(firstSettings, voteSettings, []string{logsBucket, settingsBucket, "LastVote"}) { // the last hits two
		for bit := range 8 * len(name) {
			wrong := []byte(name)
			wrong[bit/8] ^= 1 << (bit % 8)
			b := &boltFile{f: bytes.NewReader(bytes.ReplaceAll(file, []byte(name), wrong)), size: int64(len(file))}
			if b.checkPages() == nil && b.names.check() == nil {
				t.Errorf("%q passes for %q", wrong, name)
			}
		}
	}
}

// A crash can leave the term of a first vote without its candidate. Only damage leaves the other half.
func TestHalfAVote(t *testing.T) {
	for name, isSound := range map[string]bool{keyVoteTerm: true, keyVoteCandidate: false} {
		if err := checkBoltFile(logWith(t, name)); (err == nil) != isSound {
			t.Errorf("with only %s: %v", name, err)
		}
	}
}

func TestRewriteKeepsUnknownSettings(t *testing.T) {
	path := logWith(t, "Earlier")
	draft := &logDraft{dir: filepath.Dir(path)}
	if err := draft.rename(); err != nil {
		t.Fatal(err)
	}
	log, _, err := openLog(&Config{Dir: draft.dir, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	w := &logRewrite{log: log, draft: draft, replace: func(_ string, rename func() error) error { return rename() }}
	if err := errors.Join(log.SetUint64([]byte("Later"), 7), w.run(t.Context())); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]uint64{keyTerm: 1, "Earlier": 7, "Later": 7} {
		if got, err := log.GetUint64([]byte(name)); got != want {
			t.Errorf("%s is %d: %v", name, got, err)
		}
	}
}

// What raft-boltdb writes into a new file describes that file.
func TestRewriteLeavesTheSettingsOfTheNewFile(t *testing.T) {
	key := []byte("Created")
	old, errOld := openBolt(logWith(t, string(key)), true)
	fresh, errFresh := openBolt(logWith(t), true)
	if err := errors.Join(errOld, errFresh); err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	defer fresh.Close()
	w := &logRewrite{log: &LogStore{backend: old, settings: []string{string(key)}}, to: fresh}
	if err := errors.Join(fresh.Set(key, []byte("today")), w.copySettings()); err != nil {
		t.Fatal(err)
	}
	if got, err := fresh.Get(key); string(got) != "today" {
		t.Errorf("got %q: %v", got, err)
	}
}
