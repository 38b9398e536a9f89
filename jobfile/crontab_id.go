package jobfile

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"path"
	"slices"
	"strings"
)

// commandKey returns what the ID of a line is derived from: the user, the command and its input.
func (e entry) commandKey() string {
	return e.command.User + "\x00" + e.command.Command + "\x00" + e.command.Stdin
}

// entryIDs returns the job ID of each line, without the prefix: a readable name and a hash. The hash
// takes in only as much as tells the line apart from the others. The formulas must not change, because
// stored jobs have these IDs.
func entryIDs(entries []entry) []string {
	id := func(e entry, hashed string, hashBytes int) string {
		sum := sha256.Sum256([]byte(hashed))
		return e.name() + "-" + hex.EncodeToString(sum[:hashBytes])
	}
	withSchedule := func(e entry) string { return e.commandKey() + "\x00" + e.schedule.String() }
	linesPerCommand := map[string]int{}
	for _, e := range entries {
		linesPerCommand[e.commandKey()]++
	}
	ids := make([]string, len(entries))
	sharing := map[string][]int{}
	for i, e := range entries {
		hashed := e.commandKey()
		if linesPerCommand[hashed] > 1 {
			hashed = withSchedule(e)
		}
		ids[i] = id(e, hashed, 4)
		sharing[ids[i]] = append(sharing[ids[i]], i)
	}
	for _, lines := range sharing {
		if len(lines) == 1 {
			continue
		}
		// The lines differ in their variables, or their short hashes are equal by chance.
		names := differingVariables(entries, lines)
		for _, i := range lines {
			hashed := []string{withSchedule(entries[i])}
			for _, name := range slices.Sorted(maps.Keys(entries[i].command.Env)) {
				if names[name] {
					hashed = append(hashed, name+"="+entries[i].command.Env[name])
				}
			}
			ids[i] = id(entries[i], strings.Join(hashed, "\x00"), 6)
		}
	}
	return ids
}

// differingVariables returns the names of the variables that are not the same for all the given entries,
// which are in the order of the file. A variable that one of them has, the later ones have, too.
func differingVariables(entries []entry, indexes []int) map[string]bool {
	names := map[string]bool{}
	first := entries[indexes[0]].command.Env
	for _, i := range indexes[1:] {
		for name, value := range entries[i].command.Env {
			if was, known := first[name]; !known || was != value {
				names[name] = true
			}
		}
	}
	return names
}

// maxName is the length at which the readable part of an ID is cut. If a word begins exactly there, its first
// letter stays. That must not change, because stored jobs have such IDs.
const maxName = 40

// name returns the readable part of a job's ID, from the program and its arguments: "backup-db" for
// "/usr/bin/backup db".
func (e entry) name() string {
	var b strings.Builder
	for i, word := range strings.Fields(e.command.Command) {
		if i == 0 {
			word = path.Base(word)
		}
		for _, r := range word {
			switch {
			case (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9'):
				b.WriteRune(r)
			case b.Len() > 0 && !strings.HasSuffix(b.String(), "-"):
				b.WriteByte('-')
			}
			if b.Len() >= maxName {
				return strings.TrimRight(b.String(), "-")
			}
		}
		if b.Len() > 0 && !strings.HasSuffix(b.String(), "-") {
			b.WriteByte('-')
		}
	}
	if b.Len() == 0 {
		return "job"
	}
	return strings.TrimRight(b.String(), "-")
}
