package mesh

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Kind says what a connection is for.
type Kind byte

// The kinds.
const (
	Raft     Kind = 'R'
	Commands Kind = 'C'
)

// hello is the first message on a connection, and all that is read from an unauthenticated peer:
//
//	CHRM  version  kind  length (2 bytes)  cluster  node  address  epoch
//
// with a length byte before each text. The answer is
//
//	CHRM  version  verdict  length (2 bytes)  node  epoch
//
// The epoch of a cluster that was never recovered is left out, because older releases do not know
// epochs.
type hello struct {
	kind                Kind
	cluster, node, addr string
	epoch               Epoch
}

const (
	magic       = "CHRM"
	version     = 1
	headSize    = len(magic) + 4
	maxHello    = 4 * 256
	maxText     = 255
	answerLimit = 2 * 256
)

// verdict is the listening side's answer.
type verdict byte

const (
	welcome verdict = iota
	wrongCluster
	unknownKind
	itself
	wrongEpoch
	notYet
)

// Errors of Dial that callers can distinguish.
var (
	// ErrCluster means that the other node belongs to another cluster.
	ErrCluster = errors.New("mesh: it belongs to another cluster")
	// ErrNode means that another node answers at the address.
	ErrNode = errors.New("mesh: another node answers there")
	// ErrEpoch means that one of the two nodes was left behind when the cluster was recovered.
	ErrEpoch = errors.New("mesh: it is of another epoch of the cluster")
	// ErrNotYet means that the other node is still opening, and accepts no log entries yet.
	ErrNotYet = errors.New("mesh: it is still opening")
	// ErrUnknown means that no address of the node is known.
	ErrUnknown = errors.New("mesh: no address is known")
	// ErrClosed means that the mesh was closed.
	ErrClosed = errors.New("mesh: closed")

	errProtocol = errors.New("mesh: not a node of this kind")
)

// encodeFrame encodes the first message on a connection, a hello, or the answer to it. code is the
// kind of connection, or the verdict.
func encodeFrame(code byte, texts ...string) ([]byte, error) {
	var body []byte
	for _, text := range texts {
		if len(text) > maxText {
			return nil, fmt.Errorf("mesh: %.20q… has %d bytes of at most %d", text, len(text), maxText)
		}
		body = append(append(body, byte(len(text))), text...)
	}
	b := append([]byte(magic), version, code)
	b = binary.BigEndian.AppendUint16(b, uint16(len(body)))
	return append(b, body...), nil
}

// readFrame reads the first message on a connection, a hello, or the answer to it. It fills texts in
// order, and returns the code: the kind of connection, or the verdict. If the message has one more
// text, that is the sender's epoch, which names its cluster's newest recovery from a lost majority.
// It reads no byte after the message.
func readFrame(r io.Reader, limit int, epoch *Epoch, texts ...*string) (code byte, err error) {
	var head [headSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, err
	}
	size := int(binary.BigEndian.Uint16(head[headSize-2:]))
	if string(head[:len(magic)]) != magic || size > limit {
		return 0, errProtocol
	}
	if v := head[len(magic)]; v != version {
		return 0, fmt.Errorf("%w: protocol version %d, this node speaks %d", errProtocol, v, version)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return 0, err
	}
	*epoch = Unrecovered // a cluster that was never recovered sends no epoch
	var epochText string
	hasEpoch := len(texts) < countTexts(body)
	if hasEpoch {
		texts = append(texts, &epochText)
	}
	for _, to := range texts {
		if len(body) == 0 || len(body) < 1+int(body[0]) { // a text begins with its length
			return 0, errProtocol
		}
		n := 1 + int(body[0])
		*to, body = string(body[1:n]), body[n:]
	}
	if len(body) > 0 || Epoch(epochText) == Unrecovered { // extra bytes, or the default epoch, which is never sent
		return 0, errProtocol
	}
	if hasEpoch {
		*epoch = Epoch(epochText)
	}
	return head[len(magic)+1], nil
}

// countTexts returns how many texts a body has. Each begins with one byte for its length.
func countTexts(body []byte) (n int) {
	for ; len(body) > 0; n++ {
		body = body[min(len(body), 1+int(body[0])):]
	}
	return n
}

// withEpoch appends the epoch, which names the cluster's newest recovery from a lost majority, to the
// texts of a message. It leaves out Unrecovered, because older releases do not know epochs.
func withEpoch(epoch Epoch, texts ...string) []string {
	if epoch == Unrecovered {
		return texts
	}
	return append(texts, string(epoch))
}

func (h hello) encode() ([]byte, error) {
	return encodeFrame(byte(h.kind), withEpoch(h.epoch, h.cluster, h.node, h.addr)...)
}

// readHello reads the first message on a connection, in which the other node says who it is and what
// the connection is for.
func readHello(r io.Reader) (h hello, err error) {
	code, err := readFrame(r, maxHello, &h.epoch, &h.cluster, &h.node, &h.addr)
	h.kind = Kind(code)
	return h, err
}

// readAnswer reads the answer to a hello: the name and epoch of the node at the other end. It
// returns an error if that refuses the connection.
func readAnswer(r io.Reader) (node string, epoch Epoch, err error) {
	code, err := readFrame(r, answerLimit, &epoch, &node)
	if err != nil {
		return "", "", err
	}
	switch verdict(code) {
	case welcome:
		return node, epoch, nil
	case wrongCluster:
		return node, epoch, ErrCluster
	case wrongEpoch:
		return node, epoch, ErrEpoch
	case notYet:
		return node, epoch, ErrNotYet
	}
	return node, epoch, fmt.Errorf("%w (verdict %d of %q)", errProtocol, code, node)
}
