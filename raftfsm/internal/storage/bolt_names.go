package storage

import (
	"fmt"
	"slices"
)

// A bucket or setting with a damaged name would count as absent, and a node that has lost its vote could vote twice. But
// another version of Raft or raft-boltdb may also add names. So an unknown name counts as damage only if it can stand for
// one that the file lacks.

// The buckets of raft-boltdb.
const (
	logsBucket     = "logs"
	settingsBucket = "conf"
)

var (
	// firstSettings are in each raft.db from its beginning.
	firstSettings = []string{keyLogID, keyNodeID, keyTerm}
	// voteSettings are what Raft writes at its first vote.
	voteSettings = []string{"LastVoteCand", "LastVoteTerm"}
)

// boltNames has the names in a raft.db.
type boltNames struct {
	buckets  []string
	settings []string
	// doubtful has the unknown settings without a valid checksum. All that Raft writes has one, which covers the name.
	doubtful []string
}

func (n *boltNames) addSetting(key, checksummed []byte) {
	name := string(key)
	n.settings = append(n.settings, name)
	isKnown := slices.Contains(firstSettings, name) || slices.Contains(voteSettings, name)
	if !isKnown && !isIntactSetting(key, checksummed) {
		n.doubtful = append(n.doubtful, name)
	}
}

// check returns an error if the file lacks a bucket, or if the doubtful settings can be those that it lacks.
func (n *boltNames) check() error {
	if countLacking(n.buckets, []string{logsBucket, settingsBucket}) > 0 {
		return fmt.Errorf("holds the buckets %q instead of %q and %q", n.buckets, logsBucket, settingsBucket)
	}
	// The settings of each group come together, so one name alone cannot hide a whole vote.
	for _, group := range [][]string{firstSettings, voteSettings} {
		if lacking := countLacking(n.settings, group); lacking > 0 && len(n.doubtful) >= lacking {
			return fmt.Errorf("holds the unknown setting %q, and not all of %q", n.doubtful[0], group)
		}
	}
	return nil
}

func countLacking(have, want []string) (count int) {
	for _, name := range want {
		if !slices.Contains(have, name) {
			count++
		}
	}
	return count
}
