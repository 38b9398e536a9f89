package store

import (
	"encoding/binary"
	"strings"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// checkSignalValue checks that the execution in a key signals/{job}/{exec}/{name} knows of the value.
func (c *backupCheck) checkSignalValue(key []byte) error {
	job, rest, err := parseJobKey(prefixSignals, key)
	if err != nil {
		return err
	}
	exec, name, _ := strings.Cut(rest, "\x00")
	a, err := c.r.Awaits(job, exec)
	if err == nil && SignalNamed(a, name).GetSize() == 0 {
		err = damage.Errorf("a signal of execution %s has a value that it does not know of", JoinID(job, exec))
	}
	return err
}

// checkListOf checks that the list of a key in children/ or unborn/ exists.
func (c *backupCheck) checkListOf(key []byte) error {
	l, err := c.r.ChildList(binary.BigEndian.Uint64(key[len(segmentOf(key)):]))
	if err == nil && l == nil {
		err = damage.Errorf("record %q: there is no such list of children", key)
	}
	return err
}

// checkChildList checks that a list has the parts that it names, and that no later list gets its number.
func (c *backupCheck) checkChildList(key []byte, l *ChildList) error {
	list, _ := numberAtEnd(key)
	if list > c.r.view.Applied.GetSequence() {
		return damage.Errorf("record %q: the list is newer than the backup", key)
	}
	for n := l.FirstPart; n < l.EndPart; n++ {
		if part, err := c.r.Unborn(list, n); err != nil {
			return err
		} else if part == nil {
			return damage.Errorf("record %q: the list lacks part %d", key, n)
		}
	}
	return nil
}

// checkListOfChild checks that the list which has created an execution, if any, has it as a member.
func (c *backupCheck) checkListOfChild(key []byte, x *Execution) error {
	if x.ChildOf == 0 {
		return nil
	}
	_, exec, _ := parseJobKey(prefixExecutions, key)
	member, err := c.r.Child(x.ChildOf, exec)
	if err == nil && !member.GetOwn() {
		err = damage.Errorf("record %q: its list of children does not have it", key)
	}
	return err
}
