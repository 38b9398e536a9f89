package agestore

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"filippo.io/age"
)

// checksumType names the last stanza of a header, which is a checksum of the other stanzas. Other programs ignore it.
//
// The header of an age file has a stanza for each recipient, which only that recipient's key can check. Without the
// checksum, a damaged stanza would look like a stanza for another key. Trying an older backup would not tell the two
// cases apart, because the key may have been replaced since.
const checksumType = "chronos-crc32"

// checksumOf returns a stanza with the checksum of the given stanzas.
func checksumOf(stanzas []*age.Stanza) *age.Stanza {
	sum := crc32.NewIEEE()
	for _, s := range stanzas {
		_, _ = fmt.Fprintf(sum, "%s %s %x\n", s.Type, s.Args, s.Body)
	}
	return &age.Stanza{Type: checksumType, Args: []string{fmt.Sprintf("%08x", sum.Sum32())}}
}

// checkedRecipients is an age.Recipient that writes the stanzas of several recipients, followed by their checksum.
type checkedRecipients []age.Recipient

func (all checkedRecipients) Wrap(fileKey []byte) (stanzas []*age.Stanza, err error) {
	for _, r := range all {
		more, err := r.Wrap(fileKey)
		if err != nil {
			return nil, err
		}
		stanzas = append(stanzas, more...)
	}
	return append(stanzas, checksumOf(stanzas)), nil
}

// headerCheck is the identity that age tries after all keys have failed. It decrypts nothing; its error says whether the
// keys are wrong or the header is damaged.
type headerCheck struct{}

var (
	errWrongKey  = errors.New("agestore: no key in Config.Identities opens the backup; add the key for which it was written")
	errUnchecked = fmt.Errorf("%w; its header has no checksum, so if the key is right, the file is damaged: move it away", errWrongKey)
)

func (headerCheck) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	i := slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == checksumType })
	noMatch := &age.NoIdentityMatchError{}
	switch {
	case i < 0: // the program age writes no checksum, and backups of formats 1 to 5 have none
		return nil, fmt.Errorf("%w (%w)", errUnchecked, noMatch)
	case slices.Equal(stanzas[i].Args, checksumOf(stanzas[:i]).Args):
		return nil, fmt.Errorf("%w (%w)", errWrongKey, noMatch)
	}
	return nil, errors.New("the header does not match its checksum")
}
