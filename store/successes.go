package store

import "slices"

// LastingSuccesses returns the keys of the successes that stay at any age, as long as their job exists. The caller must not
// change the list. st may be nil.
func LastingSuccesses(st *Schedule) []string {
	keys := slices.Clip(st.GetNewestSuccesses())
	for _, key := range st.GetUngroupedSuccesses() {
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// SuccessOn returns the key for a node from a list that has one success for each, "" if there is none. The node is ""
// unless the job runs on every node.
func SuccessOn(keys []string, node string) string {
	for _, key := range keys {
		if KeyTarget(key) == node {
			return key
		}
	}
	return ""
}
