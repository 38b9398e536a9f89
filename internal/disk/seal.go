package disk

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// A copy that is put over its own original can leave the mark of the running process as it is: rsync skips an equal file,
// and cp writes into the file that is there. The seal shows both. It names the identity of raft.db, which rsync replaces.
// And where the system allows it, the seal has blocks beyond its end, which it loses when cp writes it. A change of
// owner, mode or path breaks no seal.
const (
	sealName   = "chronos.seal"
	sealFormat = "%q %q %t"
	sealBlocks = 32 << 10 // in bytes
)

type seal struct {
	mark, log string // identities
	hasBlocks bool
}

func (s seal) encode() string {
	text := fmt.Sprintf(sealFormat, s.mark, s.log, s.hasBlocks)
	return fmt.Sprintf("%s %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

func parseSeal(text string) (s seal, ok bool) {
	_, err := fmt.Sscanf(text, sealFormat, &s.mark, &s.log, &s.hasBlocks)
	return s, err == nil && s.encode() == text
}

// sealOf returns the seal that fits the files of dir.
func sealOf(dir string) (seal, error) {
	mark, errMark := identityOf(filepath.Join(dir, RunningName))
	log, errLog := identityOf(filepath.Join(dir, logName))
	return seal{mark: mark, log: log, hasBlocks: Usage(filepath.Join(dir, sealName)) >= sealBlocks}, errors.Join(errMark, errLog)
}

// hasBrokenSeal is false without a seal, and for that of another mark, which a start in formats 1 to 8 leaves.
func hasBrokenSeal(dir string) bool {
	text, _ := os.ReadFile(filepath.Join(dir, sealName))
	was, ok := parseSeal(string(text))
	is, err := sealOf(dir)
	return ok && err == nil && is.mark == was.mark && (is.log != was.log || (was.hasBlocks && !is.hasBlocks))
}

// Seal seals a directory that has the mark of a running process. It ignores errors, after which a torn copy over these
// files is refused as damage.
func Seal(dir string) {
	if !exists(filepath.Join(dir, RunningName)) {
		return
	}
	f, err := os.OpenFile(filepath.Join(dir, sealName), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	Preallocate(f, sealBlocks)
	if s, err := sealOf(dir); err == nil {
		_, _ = f.WriteString(s.encode())
	}
}

// Unseal removes the seal, before the process itself replaces raft.db.
func Unseal(dir string) error { return RemoveDurably(filepath.Join(dir, sealName)) }
