package storage

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
)

// A meta page has its treeSum behind Bolt's fields, where Bolt writes zeros and reads nothing. That is in the same
// sector, so the sum adds nothing to what the disk writes.
const (
	metaSumAt   = 256
	metaSumSize = 8 + checksumSize // the checksum includes Bolt's fields
)

// metaPage is the part of a meta page that is in use.
type metaPage [metaSumAt + metaSumSize]byte

func (p *metaPage) boltFields() []byte { return p[boltPageHeader:][:boltMetaSize] }

func (p *metaPage) checksumOfSum() uint32 {
	return crc32.Update(crc32.Checksum(p.boltFields(), castagnoli), castagnoli, p[metaSumAt:][:8])
}

// sum returns the treeSum of the page, if it has one.
func (p *metaPage) sum() (sum uint64, ok bool) {
	return binary.BigEndian.Uint64(p[metaSumAt:]), binary.BigEndian.Uint32(p[metaSumAt+8:]) == p.checksumOfSum()
}

func (p *metaPage) setSum(sum uint64) {
	binary.BigEndian.PutUint64(p[metaSumAt:], sum)
	binary.BigEndian.PutUint32(p[metaSumAt+8:], p.checksumOfSum())
}

// boltChecksum returns the checksum that Bolt stores as the last of its fields.
func (p *metaPage) boltChecksum() uint64 {
	sum := fnv.New64a()
	_, _ = sum.Write(p.boltFields()[:boltMetaChecksumAt])
	return sum.Sum64()
}

// offset returns where the meta page of a transaction is.
func (h boltHeader) offset() int64 { return int64(h.txid%2) * int64(h.pageSize) }

// predecessor returns a meta page with the same tree and sum, as if the transaction before h had written it.
func (h boltHeader) predecessor() boltHeader {
	h.txid--
	binary.NativeEndian.PutUint64(h.page[:], h.txid%2) // the ID of the page
	binary.NativeEndian.PutUint64(h.page.boltFields()[boltMetaTxIDAt:], h.txid)
	binary.NativeEndian.PutUint64(h.page.boltFields()[boltMetaChecksumAt:], h.page.boltChecksum())
	h.page.setSum(h.sum)
	return h
}
