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
	Outlook  Kind = 'O' // one question about what a node sees of its cluster
	survey   Kind = 'S' // one question to whichever node has an address
)

// hello is the first message on a connection, and all that is read from an unauthenticated peer:
//
//	CHRM  version  kind  length (2 bytes)  cluster  node  address  epoch
//
// with a length byte before each text. The answer is
//
//	CHRM  version  verdict  length (2 bytes)  node  epoch
//
// The epoch of a cluster that was never recovered is left out.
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

	// ErrIdentity means that the other node belongs to a cluster with the same ID that was formed separately.
	ErrIdentity = errors.New("mesh: it belongs to a cluster with another identity")

	errProtocol = errors.New("mesh: not a node of this kind")
	// ErrUnknownKind means that the other node runs an older release, which lacks the kind of connection.
	ErrUnknownKind = fmt.Errorf("%w (it does not know this kind of connection)", errProtocol)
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

// frame is a decoded hello, or the answer to it.
type frame struct {
	code  byte     // the kind of connection, or the verdict
	texts []string // without the epoch
	epoch Epoch
}

// readFrame reads a handshake message that has textCount texts. One more may follow: the sender's
// epoch, which a cluster has only after it was recovered from a lost majority.
func readFrame(r io.Reader, limit, textCount int) (frame, error) {
	code, body, err := readCodeAndBody(r, limit)
	if err != nil {
		return frame{}, err
	}
	texts, err := splitTexts(body)
	if err != nil {
		return frame{}, err
	}
	switch len(texts) {
	case textCount:
		return frame{code, texts, Unrecovered}, nil
	case textCount + 1:
		epoch := Epoch(texts[textCount])
		if epoch == Unrecovered {
			return frame{}, errProtocol // a sender must leave out this default
		}
		return frame{code, texts[:textCount], epoch}, nil
	}
	return frame{}, errProtocol
}

// readCodeAndBody reads one handshake message, and no byte after it: magic, version, code, size of
// the body (at most limit), body. The code is the kind of connection or, in an answer, the verdict.
func readCodeAndBody(r io.Reader, limit int) (code byte, body []byte, err error) {
	const versionAt, codeAt, sizeAt = len(magic), len(magic) + 1, len(magic) + 2
	var head [headSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	size := int(binary.BigEndian.Uint16(head[sizeAt:]))
	if string(head[:len(magic)]) != magic || size > limit {
		return 0, nil, errProtocol
	}
	if v := head[versionAt]; v != version {
		return 0, nil, fmt.Errorf("%w: protocol version %d, this node speaks %d", errProtocol, v, version)
	}
	body = make([]byte, size)
	_, err = io.ReadFull(r, body)
	return head[codeAt], body, err
}

// splitTexts returns the texts in the body of a message. Each begins with one byte for its length.
func splitTexts(body []byte) (texts []string, err error) {
	for len(body) > 0 {
		end := 1 + int(body[0])
		if end > len(body) {
			return nil, errProtocol
		}
		texts = append(texts, string(body[1:end]))
		body = body[end:]
	}
	return texts, nil
}

// withEpoch appends the epoch, which names the cluster's newest recovery from a lost majority, to the
// texts of a message. It leaves out Unrecovered, as the previous release does.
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
func readHello(r io.Reader) (hello, error) {
	const textCount = 3
	f, err := readFrame(r, maxHello, textCount)
	if err != nil {
		return hello{}, err
	}
	return hello{kind: Kind(f.code), cluster: f.texts[0], node: f.texts[1], addr: f.texts[2], epoch: f.epoch}, nil
}

// readAnswer reads the answer to a hello: the name and epoch of the node at the other end. It
// returns an error if that refuses the connection.
func readAnswer(r io.Reader) (node string, epoch Epoch, err error) {
	const textCount = 1
	f, err := readFrame(r, answerLimit, textCount)
	if err != nil {
		return "", "", err
	}
	node = f.texts[0]
	epoch = f.epoch
	switch verdict(f.code) {
	case welcome:
		return node, epoch, nil
	case wrongCluster:
		return node, epoch, ErrCluster
	case wrongEpoch:
		return node, epoch, ErrEpoch
	case notYet:
		return node, epoch, ErrNotYet
	case unknownKind:
		return node, epoch, ErrUnknownKind
	}
	return node, epoch, fmt.Errorf("%w (verdict %d of %q)", errProtocol, f.code, node)
}
