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

// The settings of a vote. Raft writes the term, and then the candidate.
const (
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
)

// firstSettings are in each raft.db from its beginning.
var firstSettings = []string{keyLogID, keyNodeID, keyTerm}

// boltNames has the names in a raft.db.
type boltNames struct {
	buckets  []string
	settings []string
	// doubtful has the further settings without a valid checksum. All that Raft writes has one, which covers the name.
	doubtful []string
	// The values of two settings; "" if they are damaged.
	logID, nodeID string
}

func (n *boltNames) addSetting(key, checksummed []byte) {
	name := string(key)
	n.settings = append(n.settings, name)
	switch isIntact := isIntactSetting(key, checksummed); {
	case isIntact && name == keyLogID:
		n.logID = string(checksummed[checksumSize:])
	case isIntact && name == keyNodeID:
		n.nodeID = string(checksummed[checksumSize:])
	case !isIntact && !slices.Contains(firstSettings, name):
		n.doubtful = append(n.doubtful, name)
	}
}

// check returns an error if the file lacks a bucket, or may have lost a setting.
func (n *boltNames) check() error {
	if !slices.Contains(n.buckets, logsBucket) || !slices.Contains(n.buckets, settingsBucket) {
		return fmt.Errorf("holds the buckets %q instead of %q and %q", n.buckets, logsBucket, settingsBucket)
	}
	lacks := func(name string) bool { return !slices.Contains(n.settings, name) }
	if lacks(keyVoteTerm) && !lacks(keyVoteCandidate) {
		return fmt.Errorf("holds the setting %q without %q", keyVoteCandidate, keyVoteTerm)
	}
	lacksOne := slices.ContainsFunc(firstSettings, lacks) || lacks(keyVoteTerm) != lacks(keyVoteCandidate)
	// A node that has never voted lacks both settings of a vote. So does one in which one damaged range covers both
	// names. Their lengths are elsewhere in the page.
	otherLength := func(name string) bool { return len(name) != len(keyVoteTerm) }
	mayHideVote := lacks(keyVoteTerm) && len(slices.DeleteFunc(slices.Clone(n.doubtful), otherLength)) >= 2
	if len(n.doubtful) > 0 && (lacksOne || mayHideVote) {
		return fmt.Errorf("holds the unknown settings %q, and lacks a known one", n.doubtful)
	}
	return nil
}
