package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"time"
)

// showRefusals shows that a node refuses clients without a certificate of our authority.
func showRefusals(ctx context.Context, out io.Writer, addr string, ours *authority) error {
	other, err := newAuthority(ours.name()) // the same name, but another key
	if err != nil {
		return err
	}
	cert, err := other.issue("a")
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "\nStrangers:")
	for _, c := range []struct {
		who    string
		config *tls.Config
	}{
		{"who has no certificate", mutualTLS(tls.Certificate{}, ours)},
		{"who has one of another authority", mutualTLS(cert, ours)},
	} {
		if err := expectRefusal(ctx, out, c.who, addr, c.config); err != nil {
			return err
		}
	}
	return nil
}

// expectRefusal connects to a node, and prints the TLS alert that refuses the client. Any other result
// is an error.
func expectRefusal(ctx context.Context, out io.Writer, who, addr string, config *tls.Config) error {
	err := knock(ctx, addr, config)
	if err == nil || !strings.Contains(err.Error(), "remote error: tls:") {
		return fmt.Errorf("somebody was not refused %s: %v", who, err)
	}
	fmt.Fprintf(out, "  %s gets: %v\n", who, err)
	return nil
}

// knock sends junk to a node's port, and returns the resulting error: a TLS alert if the node refuses
// the certificate, or io.EOF if it accepts the certificate and then hangs up on the junk.
func knock(ctx context.Context, addr string, config *tls.Config) error {
	conn, err := (&tls.Dialer{NetDialer: &net.Dialer{Timeout: 5 * time.Second}, Config: config}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "is anybody there?"); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}
