package store

import "google.golang.org/protobuf/encoding/protowire"

// Scans of many jobs and the query index need few fields of a record, and read them without decoding the rest.

// The numbers of these fields in record.proto, which TestFieldNumbers checks.
const (
	jobVersion    = 2
	jobDefinition = 7
	jobDeleted    = 8
	jobKind       = 9

	definitionDescription = 23
	definitionLabels      = 5
	definitionRunAtStart  = 91

	labelKey   = 1
	labelValue = 2

	executionDue       = 3
	executionStatus    = 5
	executionReadyAt   = 8
	executionEndedAt   = 9
	executionWait      = 10
	executionToken     = 13
	executionAttempts  = 14
	executionFailures  = 15
	executionLosses    = 16
	executionIdemKey   = 28
	executionRedriven  = 43
	executionDismissed = 89
	executionGroup     = 90
	executionLockMode  = 150
	executionSleeping  = 151
	executionKind      = 180
	executionStandby   = 200

	scheduleNextDue  = 2
	schedulePaused   = 5
	scheduleActive   = 11
	scheduleBuffer   = 12
	scheduleFailures = 14
	scheduleQueued   = 27
	scheduleGrouped  = 90
	schedulePacked   = 145

	groupScheduleState = 1
)

// eachField calls fn with each field of an encoded message, until fn returns false. The value is in n for an
// integer, and in data for bytes. Fields are stored in the order of their numbers. A caller may ignore the
// error if the record has passed its checksum, because decoding the whole record reports the same damage.
func eachField(b []byte, fn func(num protowire.Number, n uint64, data []byte) bool) error {
	for len(b) > 0 {
		if len(b) >= 2 && b[0]&0x87 == 0 && b[1] < 0x80 { // most fields are integers, with a byte each for tag and value
			if !fn(protowire.Number(b[0]>>3), uint64(b[1]), nil) {
				return nil
			}
			b = b[2:]
			continue
		}
		tag, size := uint64(b[0]), 1
		if tag >= 0x80 {
			tag, size = protowire.ConsumeVarint(b) // faster than ConsumeTag
		}
		if size < 0 {
			return protowire.ParseError(size)
		}
		num, kind := protowire.DecodeTag(tag)
		var n uint64
		var data []byte
		b = b[size:]
		switch kind {
		case protowire.VarintType:
			n, size = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			data, size = protowire.ConsumeBytes(b)
		default:
			size = protowire.ConsumeFieldValue(num, kind, b)
		}
		if size < 0 {
			return protowire.ParseError(size)
		}
		if !fn(num, n, data) {
			return nil
		}
		b = b[size:]
	}
	return nil
}
