package agestore

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"filippo.io/age"
)

// The header of an age file has a stanza for each recipient. Only the right key can check it, so a damaged stanza
// looks like one for another key. Trying an older backup does not tell them apart either: that may be from before
// the key was replaced. So the last stanza is a checksum of the others. Other programs ignore it.
const checksumType = "chronos-crc32"

// checksumOf returns the stanza that follows the given ones.
func checksumOf(stanzas []*age.Stanza) *age.Stanza {
	sum := crc32.NewIEEE()
	for _, s := range stanzas {
		_, _ = fmt.Fprintf(sum, "%s %s %x\n", s.Type, s.Args, s.Body)
	}
	return &age.Stanza{Type: checksumType, Args: []string{fmt.Sprintf("%08x", sum.Sum32())}}
}

// checkedRecipients is one recipient that writes the stanzas of several, and their checksum.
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

// headerCheck is the identity that comes after all keys. It opens nothing, and says why they have not.
type headerCheck struct{}

var (
	errWrongKey  = errors.New("agestore: no key in Config.Identities opens the backup; add the key for which it was written")
	errUnchecked = fmt.Errorf("%w; its header has no checksum, so if the key is right, the file is damaged: move it away", errWrongKey)
)

func (headerCheck) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	i := slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == checksumType })
	noMatch := &age.NoIdentityMatchError{}
	switch {
	case i < 0: // of an earlier release, or of the program age
		return nil, fmt.Errorf("%w (%w)", errUnchecked, noMatch)
	case slices.Equal(stanzas[i].Args, checksumOf(stanzas[:i]).Args):
		return nil, fmt.Errorf("%w (%w)", errWrongKey, noMatch)
	}
	return nil, errors.New("the header does not match its checksum")
}
