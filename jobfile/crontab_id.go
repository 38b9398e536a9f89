package jobfile

import (
	"crypto/sha256"
	"encoding/hex"
	"path"
	"regexp"
	"strings"
)

// commandKey returns what the ID of a line is derived from: the user, the command and its input.
func (e entry) commandKey() string {
	return e.command.User + "\x00" + e.command.Command + "\x00" + e.command.Stdin
}

// id returns an ID that consists of a readable name and a hash, which makes it unique. A test
// ensures that IDs never change, because another ID would be another job. With withSchedule set, the
// ID also depends on the schedule.
func (e entry) id(prefix string, withSchedule bool) string {
	of := e.commandKey()
	if withSchedule {
		of += "\x00" + e.schedule.String()
	}
	sum := sha256.Sum256([]byte(of))
	return prefix + e.name() + "-" + hex.EncodeToString(sum[:4])
}

// maxName is the maximum length of the readable part of an ID.
const maxName = 40

// name returns the readable part of a job's ID, from the program and its arguments: "backup-db" for
// "/usr/bin/backup db".
func (e entry) name() string {
	words := strings.Fields(e.command.Command)
	if len(words) > 0 {
		words[0] = path.Base(words[0])
	}
	name := strings.Join(lettersAndDigits.FindAllString(strings.Join(words, " "), maxName), "-")
	if name == "" {
		return "job"
	}
	return strings.TrimRight(name[:min(len(name), maxName)], "-")
}

var lettersAndDigits = regexp.MustCompile(`[a-zA-Z0-9]+`)
