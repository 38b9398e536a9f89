package badgerfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"slices"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
)

// logHeader is the size of the header of .mem and .vlog files.
const logHeader = 20

var errLogEnd = errors.New("end of log")

// truncateLog cuts one of Badger's logs after its last complete entry, because a crash may have left a
// part of another one. Badger would do so too, but a damaged length can make it allocate far too much
// memory. If the cut loses a flushed write, the start's checks of applied index and records notice it.
func truncateLog(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.Size() == 0 { // Badger refuses to open an empty log
		return disk.Remove(path)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	end, _, err := readLog(f, info.Size())
	// A kill can leave an entry in the system's cache alone. It must be durable before value files go because of it.
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if end >= info.Size() {
		return nil
	}
	return os.Truncate(path, end)
}

// readLog returns where the last complete entry ends, and the version of that entry. The version is 0 in an empty log.
func readLog(r io.Reader, size int64) (end int64, version uint64, err error) {
	in := &logReader{r: bufio.NewReaderSize(r, 1<<16), sum: crc32.New(codec.Castagnoli)}
	var header [logHeader]byte
	if _, err := io.ReadFull(in.r, header[:]); err != nil {
		return size, 0, nil //nolint:nilerr // shorter than a header: Badger takes it for empty
	}
	if encryptionKey := binary.BigEndian.Uint64(header[:]); encryptionKey != 0 { // Badger would fail, and leave goroutines behind
		return 0, 0, errors.New("the header of a log names an encryption key")
	}
	end = logHeader
	for {
		n, err := in.readEntry(size - end)
		if errors.Is(err, errLogEnd) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return end, version, nil
		}
		if err != nil {
			return 0, 0, err
		}
		end += n
		version = y.ParseTs(in.key)
	}
}

// logReader reads an entry and computes its checksum.
type logReader struct {
	r   *bufio.Reader
	sum hash.Hash32
	n   int64
	key []byte // of the current entry; it ends with the version
}

// ReadByte reads one byte, and adds it to the size and the checksum of the current entry.
func (l *logReader) ReadByte() (byte, error) {
	b, err := l.r.ReadByte()
	if err == nil {
		l.n++
		_, _ = l.sum.Write([]byte{b})
	}
	return b, err
}

// readEntry reads one entry of a log and checks it. It returns the size of the entry, which may be
// at most limit. An entry is two bytes of flags, three varints (key length, value length, expiry),
// key, value, and CRC32C.
func (l *logReader) readEntry(limit int64) (int64, error) {
	l.sum.Reset()
	l.n = 0
	var fields [3]uint64
	for range 2 {
		if _, err := l.ReadByte(); err != nil {
			return 0, err
		}
	}
	for i := range fields {
		v, err := binary.ReadUvarint(l)
		if err != nil {
			return 0, errLogEnd
		}
		fields[i] = v
	}
	klen := fields[0]
	vlen := fields[1]
	size := l.n + int64(klen+vlen) + crc32.Size                    // l.n is the header that was just read
	possible := klen > 0 && klen <= 1<<16 && vlen <= uint64(limit) // else size may have overflowed
	if !possible || size > limit {
		return 0, errLogEnd
	}
	l.key = slices.Grow(l.key[:0], int(klen))[:klen]
	if _, err := io.ReadFull(io.TeeReader(l.r, l.sum), l.key); err != nil {
		return 0, err
	}
	if _, err := io.CopyN(l.sum, l.r, int64(vlen)); err != nil {
		return 0, err
	}
	var crc [4]byte
	if _, err := io.ReadFull(l.r, crc[:]); err != nil {
		return 0, err
	}
	if binary.BigEndian.Uint32(crc[:]) != l.sum.Sum32() {
		return 0, errLogEnd
	}
	return size, nil
}
