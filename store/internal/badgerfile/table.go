package badgerfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/klauspost/compress/snappy"
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// verifyTable checks every byte of an .sst file against the checksums in it. It parses the file itself,
// because Badger ends the process on some kinds of damage. The file consists of blocks, index, length of
// the index, checksum of the index, and length of that checksum.
func verifyTable(path string, compression options.CompressionType) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	index, indexStart, err := tableIndex(f, info.Size())
	if err != nil {
		return err
	}
	var block fb.BlockOffset
	var buf, content []byte
	end := int64(0)
	for i := range index.OffsetsLength() {
		if !index.Offsets(&block, i) || int64(block.Offset()) != end || end+int64(block.Len()) > indexStart {
			return fmt.Errorf("block %d is not where it should be", i)
		}
		buf = append(buf[:0], make([]byte, block.Len())...)
		if _, err := f.ReadAt(buf, end); err != nil {
			return err
		}
		if content, err = decompress(content, buf, compression); err == nil {
			err = verifyBlock(content)
		}
		if err != nil {
			return fmt.Errorf("block %d: %w", i, err)
		}
		end += int64(block.Len())
	}
	if end != indexStart || end == 0 {
		return errors.New("there is a gap before the index")
	}
	return nil
}

// blockMax is more than any block has: it ends with the first record that exceeds the usual size.
const blockMax = 2 * codec.MaxRecord

// decompress returns the content of a stored block, in buffer if that is large enough.
func decompress(buffer, stored []byte, compression options.CompressionType) ([]byte, error) {
	switch compression {
	case options.None:
		return stored, nil
	case options.Snappy:
		if size, err := snappy.DecodedLen(stored); err != nil || size > blockMax {
			return nil, fmt.Errorf("it claims %d bytes", size)
		}
		return snappy.Decode(buffer[:cap(buffer)], stored)
	default:
		return nil, fmt.Errorf("it has the unknown compression %d", compression)
	}
}

// tableIndex reads the index of an .sst file, which is at its end, and returns where that starts.
func tableIndex(r io.ReaderAt, size int64) (*fb.TableIndex, int64, error) {
	sum, at, err := sectionBefore(r, size)
	if err != nil {
		return nil, 0, err
	}
	index, at, err := sectionBefore(r, at)
	if err != nil {
		return nil, 0, err
	}
	if err := verifySum(index, sum); err != nil {
		return nil, 0, fmt.Errorf("index: %w", err)
	}
	return fb.GetRootAsTableIndex(index, 0), at, nil
}

// sectionBefore reads a part of a file that is followed by its length. end is where the length
// ends. It also returns where the part starts.
func sectionBefore(r io.ReaderAt, end int64) ([]byte, int64, error) {
	if end < 4 {
		return nil, 0, io.ErrUnexpectedEOF
	}
	var length [4]byte
	if _, err := r.ReadAt(length[:], end-4); err != nil {
		return nil, 0, err
	}
	n := int64(binary.BigEndian.Uint32(length[:]))
	if n > end-4 {
		return nil, 0, errors.New("a length is beyond the file")
	}
	section := make([]byte, n)
	_, err := r.ReadAt(section, end-4-n)
	return section, end - 4 - n, err
}

// verifyBlock checks a block, which ends with its checksum and the length of that.
func verifyBlock(b []byte) error {
	if len(b) < 4 {
		return io.ErrUnexpectedEOF
	}
	n := int64(binary.BigEndian.Uint32(b[len(b)-4:]))
	if n > int64(len(b)-4) {
		return errors.New("a length is beyond the block")
	}
	at := len(b) - 4 - int(n)
	return verifySum(b[:at], b[at:len(b)-4])
}

// verifySum checks data against sum, a checksum in Badger's protobuf encoding.
func verifySum(data, sum []byte) error {
	want := &pb.Checksum{}
	if err := proto.Unmarshal(sum, want); err != nil {
		return err
	}
	return y.VerifyChecksum(data, want)
}
