package mesh

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
)

// OlderError means that a node of the cluster has the address, and that its release knows no surveys. Those
// of formats 1 to 4 do not. Such a node must not count as silent, because it would then be stopped or replaced unasked.
type OlderError struct{ Node string }

func (e *OlderError) Error() string {
	return fmt.Sprintf("mesh: node %q runs an older release", e.Node)
}

// Survey asks one question of whichever node has an address, which may be this one. Only the ID of
// the cluster has to match. Question and answer have less than 64 KiB.
func (m *Mesh) Survey(ctx context.Context, addr string, question []byte) (answer []byte, err error) {
	conn, stop, err := m.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer m.drop(conn)
	defer stop()
	defer func() { m.logIfWrongSecret(err, addr) }()
	b, err := hello{survey, m.cfg.Cluster, m.cfg.Node, "", ""}.encode()
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(b); err != nil {
		return nil, err
	}
	node, _, err := readAnswer(conn)
	if errors.Is(err, ErrUnknownKind) {
		return nil, &OlderError{node}
	}
	if err != nil {
		return nil, err
	}
	if err := writeMessage(conn, question); err != nil {
		return nil, err
	}
	return readMessage(conn)
}

// answerSurvey answers the hello of a survey, and then its question.
func (m *Mesh) answerSurvey(conn net.Conn, h hello) error {
	answer := welcome
	if h.cluster != m.cfg.Cluster {
		answer = wrongCluster
	}
	b, err := encodeFrame(byte(answer), m.cfg.Node)
	if err != nil {
		return err
	}
	if _, err := conn.Write(b); err != nil {
		return err
	}
	if answer != welcome {
		return fmt.Errorf("%w: %q", ErrCluster, h.cluster)
	}
	if b, err = readMessage(conn); err != nil {
		return err
	}
	if b, err = m.cfg.AnswerSurvey(b); err != nil {
		return err
	}
	return writeMessage(conn, b)
}

// writeMessage writes the question of a survey, or its answer, after two bytes for its length.
func writeMessage(w io.Writer, message []byte) error {
	if len(message) > math.MaxUint16 {
		return fmt.Errorf("mesh: a message has %d bytes of at most %d", len(message), math.MaxUint16)
	}
	_, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
	return err
}

func readMessage(r io.Reader) ([]byte, error) {
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	message := make([]byte, binary.BigEndian.Uint16(size[:]))
	_, err := io.ReadFull(r, message)
	return message, err
}
