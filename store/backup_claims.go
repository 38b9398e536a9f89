package store

import (
	"slices"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// keyBackupClaims is the key of the claims.
const keyBackupClaims = prefixBackups + "claims"

// ticketsKept is how many claims a state remembers. More than one are needed, because an upload can fail or
// come late, and a person can remove the newest backups.
const ticketsKept = 64

// BackupClaims reads backups/claims, nil if this state has claimed no backup.
func (r records) BackupClaims() (*BackupClaims, error) {
	return read[BackupClaims](r.src, []byte(keyBackupClaims))
}

// ClaimBackup notes that the automatic backups with a ticket are of this state.
func (t *Tx) ClaimBackup(number, ticket uint64) error {
	old, err := t.BackupClaims()
	if err != nil {
		return err
	}
	tickets := append(slices.DeleteFunc(old.GetTickets(), func(t uint64) bool { return t == ticket }), ticket)
	return t.Put([]byte(keyBackupClaims), &BackupClaims{Number: number, Tickets: tickets[max(0, len(tickets)-ticketsKept):], RestoredAt: old.GetRestoredAt()})
}

// InheritBackupClaims notes that the claims of a state, if it has any, came with a backup.
func (t *Tx) InheritBackupClaims(now int64) error {
	claims, err := t.BackupClaims()
	if claims == nil {
		return err
	}
	claims.Inherited = true
	claims.RestoredAt = now
	return t.Put([]byte(keyBackupClaims), claims)
}

// NeverUsed reports whether a state has never had a job, a lock or a restore. Each of them takes a number
// from the sequence.
func NeverUsed(a *Applied) bool { return a.GetSequence() == 0 }

// ContentDigest returns a checksum that changes with the jobs and their history. It leaves out the records
// that change while nothing happens that a backup would keep: sessions, locks, answers, fences and claims.
func (sn *Snapshot) ContentDigest() (uint64, error) {
	if sn.err != nil {
		return 0, sn.err
	}
	digest := sn.r.view.Applied.GetDigest()
	for _, prefix := range []string{prefixBackups, prefixHeld, prefixNodes, prefixResults, prefixFences} {
		part, err := sn.r.digestOf([]byte(prefix))
		if err != nil {
			return 0, sn.s.noteDamage(err)
		}
		digest -= part
	}
	return digest, nil
}

// digestOf returns what the records with a prefix add to the digest of the state.
func (r *Reader) digestOf(prefix []byte) (digest uint64, err error) {
	sc, err := r.view.Scan(prefix, prefix, false)
	if err != nil {
		return 0, err
	}
	defer sc.Close()
	for {
		if ok, err := sc.Next(); err != nil || !ok {
			return digest, err
		}
		digest += codec.Hash(sc.Key, sc.Value)
	}
}

// BackupClaims returns the claims of the snapshot's state, nil if it has claimed no backup.
func (sn *Snapshot) BackupClaims() (*BackupClaims, error) {
	if sn.err != nil {
		return nil, sn.err
	}
	claims, err := sn.r.BackupClaims()
	return claims, sn.s.noteDamage(err)
}
