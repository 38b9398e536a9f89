package dispatch

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// The headers of the Standard Webhooks specification.
const (
	headerID        = "Webhook-Id"
	headerTimestamp = "Webhook-Timestamp"
	headerSignature = "Webhook-Signature"
)

const (
	secretPrefix   = "whsec_" // of a secret that sender and receiver share
	privatePrefix  = "whsk_"  // of an Ed25519 private key
	publicPrefix   = "whpk_"  // of an Ed25519 public key
	minKey, maxKey = 24, 64   // bytes of a decoded shared secret

	defaultTolerance = 5 * time.Minute
	maxSignatures    = 32 // in one header; limits the work of a receiver
)

// signingKey is a decoded secret: either a secret that sender and receiver share, or a key pair
// whose public half the receiver has.
type signingKey struct {
	shared  []byte
	private ed25519.PrivateKey // nil if only the public key is known
	public  ed25519.PublicKey
}

// decodeSecret reads a secret: base64 with one of the three prefixes, or without a prefix. Its
// error does not quote the secret.
func decodeSecret(secret string) (signingKey, error) {
	prefix := secretPrefix
	for _, p := range []string{privatePrefix, publicPrefix} {
		if strings.HasPrefix(secret, p) {
			prefix = p
		}
	}
	encoded := strings.TrimPrefix(secret, prefix)
	if strings.ContainsAny(encoded, "\r\n") { // the decoder would skip them
		return signingKey{}, errors.New("signing secret is not base64: it contains a line break")
	}
	k, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return signingKey{}, fmt.Errorf("signing secret is not base64; it has the form %s<base64>", prefix)
	}
	switch prefix {
	case privatePrefix:
		return privateKey(k)
	case publicPrefix:
		if len(k) != ed25519.PublicKeySize {
			return signingKey{}, fmt.Errorf("public key has %d bytes; an Ed25519 public key has %d", len(k), ed25519.PublicKeySize)
		}
		return signingKey{public: k}, nil
	}
	if len(k) < minKey || len(k) > maxKey {
		return signingKey{}, fmt.Errorf("signing secret has %d bytes; %d to %d are required", len(k), minKey, maxKey)
	}
	return signingKey{shared: k}, nil
}

// privateKey reads an Ed25519 private key in one of its two usual forms: the seed alone, or the
// seed followed by the public key.
func privateKey(k []byte) (signingKey, error) {
	if len(k) != ed25519.SeedSize && len(k) != ed25519.PrivateKeySize {
		return signingKey{}, fmt.Errorf("private key has %d bytes; an Ed25519 private key has %d or %d",
			len(k), ed25519.SeedSize, ed25519.PrivateKeySize)
	}
	private := ed25519.NewKeyFromSeed(k[:ed25519.SeedSize])
	if len(k) == ed25519.PrivateKeySize && !bytes.Equal(k, private) {
		return signingKey{}, errors.New("private key is damaged: its public half belongs to another key")
	}
	return signingKey{private: private, public: private.Public().(ed25519.PublicKey)}, nil
}

// checkID refuses IDs that would make a signature ambiguous. A dot would, because it separates
// the parts of the signed text.
func checkID(id string) error {
	if id == "" {
		return errors.New("the webhook ID is empty")
	}
	for i := range len(id) {
		if c := id[i]; barredInID(c) {
			return fmt.Errorf("the webhook ID has %q at byte %d; dots and all but visible ASCII are not allowed", c, i)
		}
	}
	return nil
}

// signableID returns an execution's ID with the bytes that checkID refuses escaped as in a URL. The ID
// may contain the name of a node, and host names have dots.
func signableID(id string) string {
	var b strings.Builder
	for i := range len(id) {
		if c := id[i]; barredInID(c) {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

func barredInID(c byte) bool { return c <= ' ' || c >= 0x7f || c == '.' }

// Sign returns the signature of one webhook, as the Standard Webhooks specification defines it.
// The signature covers ID, seconds and body. As the specification requires, Sign refuses an ID
// with a dot.
//
// With a shared secret (base64, with or without the prefix whsec_), the result is "v1," and the
// base64 of the HMAC-SHA256. With an Ed25519 private key (whsk_), it is "v1a," and the base64
// of the signature.
func Sign(secret string, id string, ts time.Time, body []byte) (string, error) {
	k, err := decodeSecret(secret)
	if err == nil && k.shared == nil && k.private == nil {
		err = errors.New("a public key cannot sign; use the private key (whsk_)")
	}
	if err == nil {
		err = checkID(id)
	}
	if err != nil {
		return "", fmt.Errorf("dispatch: %w", err)
	}
	return k.sign(content(id, ts.Unix(), body)), nil
}

// content returns the text that a signature covers.
func content(id string, seconds int64, body []byte) []byte {
	return append([]byte(id+"."+strconv.FormatInt(seconds, 10)+"."), body...)
}

func (k signingKey) sign(content []byte) string {
	if k.private != nil {
		return "v1a," + base64.StdEncoding.EncodeToString(ed25519.Sign(k.private, content))
	}
	mac := hmac.New(sha256.New, k.shared)
	mac.Write(content)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// verifier returns a function that reports whether a signature of content was made with this
// key.
func (k signingKey) verifier(content []byte) func(signature string) bool {
	if k.shared != nil {
		want := []byte(k.sign(content))
		// hmac.Equal takes the same time wherever the signatures differ.
		return func(signature string) bool { return hmac.Equal([]byte(signature), want) }
	}
	return func(signature string) bool {
		encoded, ok := strings.CutPrefix(signature, "v1a,")
		raw, err := base64.StdEncoding.DecodeString(encoded)
		return ok && err == nil && ed25519.Verify(k.public, content, raw)
	}
}

// Verify checks the signature of a received webhook. header and body are those of the request,
// and now is the receiver's clock. tolerance is how far the webhook's timestamp may be from
// now; 0 stands for 5 minutes. Every error wraps ErrSignature.
//
// The secret is one that sender and receiver share, or the sender's public key (whpk_). One
// matching signature is enough, so that the sender can rotate its secrets. To rotate secrets as
// a receiver, call Verify with each.
//
// A verified webhook may still be a repetition. The header webhook-id is the same in every
// attempt: remember it to recognize repetitions.
func Verify(secret string, header http.Header, body []byte, now time.Time, tolerance time.Duration) error {
	k, err := decodeSecret(secret)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSignature, err)
	}
	id, err := single(header, headerID)
	if err != nil {
		return err
	}
	if err := checkID(id); err != nil {
		return fmt.Errorf("%w: %w", ErrSignature, err)
	}
	stamp, err := single(header, headerTimestamp)
	if err != nil {
		return err
	}
	seconds, err := checkTimestamp(stamp, now, tolerance)
	if err != nil {
		return err
	}
	matches := k.verifier(content(id, seconds, body))
	offered := strings.Fields(strings.Join(header.Values(headerSignature), " "))
	if len(offered) > maxSignatures {
		return fmt.Errorf("%w: more than %d signatures", ErrSignature, maxSignatures)
	}
	match := false
	for _, s := range offered {
		match = matches(s) || match
	}
	if !match {
		return fmt.Errorf("%w: none of %d signatures matches", ErrSignature, len(offered))
	}
	return nil
}

// single returns the value of a header that must occur exactly once.
func single(header http.Header, name string) (string, error) {
	values := header.Values(name)
	if len(values) != 1 || values[0] == "" {
		return "", fmt.Errorf("%w: header %s must be there once, not %d times",
			ErrSignature, strings.ToLower(name), len(values))
	}
	return values[0], nil
}

// checkTimestamp returns the time of a webhook in seconds since 1970. It refuses one that is
// further from now than tolerance, because it may be an old webhook that somebody repeats.
func checkTimestamp(stamp string, now time.Time, tolerance time.Duration) (int64, error) {
	seconds, err := strconv.ParseInt(stamp, 10, 64)
	if err != nil || seconds < 0 || seconds > 1<<40 || strconv.FormatInt(seconds, 10) != stamp {
		return 0, fmt.Errorf("%w: the timestamp is not in seconds", ErrSignature)
	}
	if tolerance <= 0 {
		tolerance = defaultTolerance
	}
	switch age := now.Sub(time.Unix(seconds, 0)); {
	case age > tolerance:
		return 0, fmt.Errorf("%w: the timestamp is older than %v", ErrSignature, tolerance)
	case age < -tolerance:
		return 0, fmt.Errorf("%w: the timestamp is more than %v ahead", ErrSignature, tolerance)
	}
	return seconds, nil
}
