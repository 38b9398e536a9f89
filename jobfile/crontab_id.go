package jobfile

import (
	"crypto/sha256"
	"encoding/hex"
	"path"
	"strings"
)

// commandKey returns what the ID of a line is derived from: the user, the command and its input.
func (e entry) commandKey() string {
	return e.command.User + "\x00" + e.command.Command + "\x00" + e.command.Stdin
}

// id returns the job ID for a crontab line: the prefix, a readable name, and a hash of user, command
// and input. withSchedule adds the schedule to the hash, to tell apart lines with the same command.
// The formula must not change, because stored jobs have these IDs.
func (e entry) id(prefix string, withSchedule bool) string {
	hashInput := e.commandKey()
	if withSchedule {
		hashInput += "\x00" + e.schedule.String()
	}
	sum := sha256.Sum256([]byte(hashInput))
	return prefix + e.name() + "-" + hex.EncodeToString(sum[:4])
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
			case r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9':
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
