package mesh

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"net"
	"slices"
	"time"
)

// Keys authenticate the nodes of a cluster to each other, and encrypt their connections with TLS 1.3.
// Each secret yields one Ed25519 key. A node proves in the handshake that it has the first key, and
// accepts a peer that proves any of them. Certificates only carry the keys: nothing depends on their
// names or dates, so they never expire and a wrong clock does no harm.
type Keys struct {
	accepted []ed25519.PublicKey
	// The two certificates have the same key. The one that a node presents shows whether it has state,
	// so that nodes with a wrong secret form no second cluster next to it.
	empty, withState tls.Certificate
}

// withStateName is the subject of Keys.withState.
const withStateName = "chronos member"

// NewKeys derives the keys from at least one secret.
func NewKeys(secrets [][]byte) (*Keys, error) {
	k := &Keys{}
	for i, secret := range secrets {
		seed, err := hkdf.Key(sha256.New, secret, nil, "chronos cluster key 1", ed25519.SeedSize)
		if err != nil {
			return nil, err
		}
		key := ed25519.NewKeyFromSeed(seed)
		k.accepted = append(k.accepted, key.Public().(ed25519.PublicKey))
		if i > 0 {
			continue
		}
		if k.empty, err = selfSigned(key, "chronos node"); err != nil {
			return nil, err
		}
		if k.withState, err = selfSigned(key, withStateName); err != nil {
			return nil, err
		}
	}
	return k, nil
}

func selfSigned(key ed25519.PrivateKey, name string) (tls.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// SecretError means that one of two nodes does not accept the first secret of the other.
type SecretError struct {
	// RefusedByPeer reports whether the other node has refused this one, and not the reverse.
	RefusedByPeer bool
	// PeerHasState reports whether the other node claims to have state. Nothing proves that.
	PeerHasState bool
}

func (e *SecretError) Error() string {
	if e.RefusedByPeer {
		return "mesh: the other node does not accept the first of this node's secrets"
	}
	return "mesh: the other node's first secret is not among this node's secrets"
}

// SecretAdvice says what to do about a *SecretError. To share the secret would make staging join production.
const SecretAdvice = "if that node is of another environment, give each its own DNS name or Peers, and never share a secret between them; " +
	"only if both are of this cluster, give each the first secret of the other"

// securedConn is a connection with Keys. It reports a refusal by either side as a *SecretError. In TLS
// 1.3, the side that dials learns of its refusal only when it reads.
type securedConn struct {
	*tls.Conn
	peerHasState bool // set during the handshake
	wasAccepted  bool // the peer has sent data
}

// secure wraps a connection in TLS. side is tls.Client or tls.Server. Without Config.Keys, it returns the
// connection as it is.
func (m *Mesh) secure(conn net.Conn, side func(net.Conn, *tls.Config) *tls.Conn) net.Conn {
	keys := m.cfg.Keys
	if keys == nil {
		return conn
	}
	own := keys.empty
	if m.cfg.HasState != nil && m.cfg.HasState() {
		own = keys.withState
	}
	secured := &securedConn{}
	secured.Conn = side(conn, &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own}, SessionTicketsDisabled: true,
		ClientAuth:         tls.RequireAnyClientCert,
		InsecureSkipVerify: true, // there is no authority: VerifyConnection compares the key itself
		VerifyConnection: func(state tls.ConnectionState) error {
			peer := state.PeerCertificates[0] // both sides must present one
			secured.peerHasState = peer.Subject.CommonName == withStateName
			if !slices.ContainsFunc(keys.accepted, func(k ed25519.PublicKey) bool { return k.Equal(peer.PublicKey) }) {
				return &SecretError{PeerHasState: secured.peerHasState}
			}
			return nil
		},
	})
	return secured
}

// Read implements net.Conn.
func (c *securedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.wasAccepted = c.wasAccepted || n > 0
	if c.wasAccepted {
		return n, err
	}
	if alert := (*net.OpError)(nil); errors.As(err, &alert) && alert.Op == "remote error" { // how crypto/tls reports an alert
		err = &SecretError{RefusedByPeer: true, PeerHasState: c.peerHasState}
	}
	return n, err
}

// secretLogEvery is the least time between two log messages about wrong secrets.
const secretLogEvery = time.Minute

// logIfWrongSecret logs why a connection to or from addr was refused, if err is a *SecretError.
func (m *Mesh) logIfWrongSecret(err error, addr string) {
	var wrong *SecretError
	if errors.As(err, &wrong) && m.isDue(&m.secretLoggedAt, secretLogEvery) {
		m.cfg.Logger.Error("chronos: another node has other secrets; refusing the connection", "addr", addr, "reason", wrong.Error(), "advice", SecretAdvice)
	}
}
