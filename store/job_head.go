package store

import "google.golang.org/protobuf/encoding/protowire"

// JobHead has the fields of a job that a scan of many jobs needs. The rest of the record is not
// decoded. It is valid only until JobHeads calls fn with the next job.
type JobHead struct {
	ID      []byte
	Version uint64
	Deleted bool
	def     []byte // the encoded Definition
}

// Label returns the value of a label of the job, nil if the job does not have it. It decodes
// nothing else of the definition.
func (h *JobHead) Label(key string) (value []byte) {
	_ = eachField(h.def, func(num protowire.Number, _ uint64, label []byte) bool {
		if num == definitionLabels {
			if k, v := decodeLabel(label); string(k) == key {
				value = v
			}
		}
		return value == nil
	})
	return value
}

// ReadLabels replaces the content of a map by the labels of the job.
func (h *JobHead) ReadLabels(into map[string]string) {
	clear(into)
	_ = eachField(h.def, func(num protowire.Number, _ uint64, label []byte) bool {
		if num == definitionLabels {
			key, value := decodeLabel(label)
			into[string(key)] = string(value)
		}
		return num <= definitionLabels
	})
}

// Description returns the description of the job, without decoding the rest of its definition.
func (h *JobHead) Description() (text []byte) {
	_ = eachField(h.def, func(num protowire.Number, _ uint64, data []byte) bool {
		if num == definitionDescription {
			text = data
		}
		return num < definitionDescription
	})
	return text
}

// decodeLabel returns the key and the value of an encoded label, without copying them.
func decodeLabel(label []byte) (key, value []byte) {
	value = []byte{} // protobuf omits an empty value, and nil would mean "no such label"
	_ = eachField(label, func(num protowire.Number, _ uint64, text []byte) bool {
		switch num {
		case labelKey:
			key = text
		case labelValue:
			value = text
		}
		return true
	})
	return key, value
}

// JobHeads calls fn with a few fields of each job (ID, version, whether it is deleted), in the order of
// IDs. It is faster than Jobs, because it does not decode definitions. h is valid within fn only.
func (r records) JobHeads(fn func(h *JobHead) error) error {
	return r.JobHeadsFrom("", func(h *JobHead) (bool, error) { return true, fn(h) })
}

// JobHeadsFrom calls fn with the head of each job in the order of IDs, starting at from, until fn returns
// false. h is valid within fn only.
func (r records) JobHeadsFrom(from string, fn func(h *JobHead) (bool, error)) error {
	decoder := newJobHeadDecoder()
	return r.src.Scan([]byte(prefixJobs), jobKey(from), func(key []byte, decode func(Message) error) (bool, error) {
		if err := decode(decoder); err != nil {
			return false, err
		}
		decoder.ID = key[len(prefixJobs):]
		return fn(&decoder.JobHead)
	})
}

// jobHeadDecoder decodes only the head of a Job.
type jobHeadDecoder struct {
	*Job // makes it a Message
	JobHead
}

// newJobHeadDecoder returns a decoder. Its embedded Job stays empty, and only supplies the remaining
// methods of the interface Message.
func newJobHeadDecoder() *jobHeadDecoder { return &jobHeadDecoder{Job: &Job{}} }

func (h *jobHeadDecoder) Reset() { h.JobHead = JobHead{} }

// UnmarshalVT reads from a Job only the fields that a JobHead has.
func (h *jobHeadDecoder) UnmarshalVT(record []byte) error {
	return eachField(record, func(num protowire.Number, n uint64, data []byte) bool {
		switch num {
		case jobVersion:
			h.JobHead.Version = n
		case jobDefinition:
			h.def = data
		case jobDeleted:
			h.JobHead.Deleted = n != 0
		}
		return true
	})
}
