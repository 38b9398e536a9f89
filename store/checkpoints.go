package store

import (
	"slices"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// A checkpoint is one record, its head. From feature level 9 on, data can be appended. A head that grows large then moves
// its data to a part, which is never written again. So an append writes little, and a checkpoint has few records.

// CheckpointPartSize is the least data of a part.
const CheckpointPartSize = 4 << 10

// CheckpointHead reads checkpoints/{job}/{exec}, which may have only the end of the data.
func (r records) CheckpointHead(job, exec string) (*Checkpoint, error) {
	return read[Checkpoint](r.src, checkpointKey(job, exec))
}

// CheckpointSize returns the size of all data of a checkpoint. head may be nil.
func CheckpointSize(head *Checkpoint) int { return int(head.GetPartsSize()) + len(head.GetData()) }

// Checkpoint reads a checkpoint with all its data.
func (r records) Checkpoint(job, exec string) (*Checkpoint, error) {
	head, err := r.CheckpointHead(job, exec)
	if err != nil {
		return nil, err
	}
	return r.withParts(job, exec, head)
}

// withParts returns a checkpoint that has the data of a head and of its parts. It does not change head, which may be nil.
func (r records) withParts(job, exec string, head *Checkpoint) (*Checkpoint, error) {
	if head.GetParts() == 0 && head.GetPartsSize() == 0 {
		return head, nil
	}
	var all [][]byte
	for i := range head.Parts {
		part, err := read[Checkpoint](r.src, checkpointPartKey(job, exec, i))
		if err != nil {
			return nil, err
		}
		if part == nil {
			return nil, damage.Errorf("the checkpoint of execution %s lacks part %d", JoinID(job, exec), i)
		}
		all = append(all, part.Data)
	}
	data := slices.Concat(append(all, head.Data)...)
	if len(data) != CheckpointSize(head) {
		return nil, damage.Errorf("the checkpoint of execution %s has %d bytes instead of %d", JoinID(job, exec), len(data), CheckpointSize(head))
	}
	return &Checkpoint{Data: data, At: head.At, Version: head.Version, Attempt: head.Attempt, Token: head.Token, Number: head.Number, Format: head.Format}, nil
}

// PutCheckpoint writes checkpoints/{job}/{exec}. Remove the parts of an earlier one first.
func (t *Tx) PutCheckpoint(job, exec string, c *Checkpoint) error {
	return t.Put(checkpointKey(job, exec), c)
}

// AppendCheckpoint makes next the head of a checkpoint, with the data of the old one before its own. It changes next.
func (t *Tx) AppendCheckpoint(job, exec string, head, next *Checkpoint) error {
	next.Data = slices.Concat(head.Data, next.Data)
	next.Parts = head.Parts
	next.PartsSize = head.PartsSize
	if len(next.Data) >= CheckpointPartSize {
		if err := t.Put(checkpointPartKey(job, exec, next.Parts), &Checkpoint{Data: next.Data}); err != nil {
			return err
		}
		next.Parts++
		next.PartsSize += uint32(len(next.Data))
		next.Data = nil
	}
	return t.PutCheckpoint(job, exec, next)
}

// DeleteCheckpointParts removes the parts of a checkpoint. head may be nil.
func (t *Tx) DeleteCheckpointParts(job, exec string, head *Checkpoint) error {
	for i := range head.GetParts() {
		if err := t.Delete(checkpointPartKey(job, exec, i)); err != nil {
			return err
		}
	}
	return nil
}

// DeleteCheckpoint removes checkpoints/{job}/{exec}. Remove its parts first.
func (t *Tx) DeleteCheckpoint(job, exec string) error { return t.Delete(checkpointKey(job, exec)) }
