package store

import "strings"

// The recent starts of a group are a record in places/, like those of a concurrency key, so the same timer serves both.
// From feature level 7 on.

// groupRateMark begins the key of a group's rate. No concurrency key has a control character.
const groupRateMark = "\x01"

// GroupRateKey returns the key under which Places has the starts of a group. The name comes before the job, because an
// erasure knows only the name.
func GroupRateKey(g GroupID) string { return string(appendGroup([]byte(groupRateMark), g)) + g.Job }

// GroupOfRateKey reverses GroupRateKey. It returns false for a concurrency key.
func GroupOfRateKey(key string) (GroupID, bool) {
	rest, isMarked := strings.CutPrefix(key, groupRateMark)
	g, job, err := cutGroup("", rest)
	g.Job = job
	return g, isMarked && err == nil
}

// GroupRates calls fn with the groups of all jobs that have a record of recent starts, from the group from on. Unless
// name is "", it lists only the groups with that name.
func (r records) GroupRates(name string, from GroupID, fn func(GroupID) bool) error {
	prefix := groupRateMark
	if name != "" {
		prefix += name + "\x00"
	}
	start := max(prefix, GroupRateKey(from))
	return r.src.Scan(placesKey(prefix), placesKey(start), func(key []byte, _ func(Message) error) (bool, error) {
		g, ok := GroupOfRateKey(string(key[len(prefixPlaces):]))
		if !ok {
			return false, errKey
		}
		return fn(g), nil
	})
}
