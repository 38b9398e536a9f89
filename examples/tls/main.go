// TLS shows a cluster whose nodes authenticate each other with certificates. A node without a
// certificate, or with one from another authority, is refused. Then all certificates are renewed
// while the cluster works, including that of the authority. After that, the old ones are refused,
// too.
//
//	go run ./examples/tls
//
// The three nodes are in this one process, on the loopback interface. It ends by itself. identity.go
// is what your node needs. authority.go stands for your own authority, such as cert-manager, Vault
// or step-ca.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err := show(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// show starts a cluster with mutual TLS, shows that it refuses other clients, and replaces its
// authority.
func show(ctx context.Context, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "chronos-tls-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	first, err := newAuthority("the first authority")
	if err != nil {
		return err
	}
	t, err := startCluster(ctx, dir, first)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	fmt.Fprintln(out, "Three nodes, each with a certificate of the first authority:")
	if err := t.triggerFromEachNode(ctx, out); err != nil {
		return err
	}
	if err := showRefusals(ctx, out, t[0].addr, first); err != nil {
		return err
	}
	return rotate(ctx, out, t, first)
}

// rotate replaces the certificate authority of a running cluster in three steps. All nodes finish a
// step before the next begins, so they always trust each other. To renew only certificates, step 2 is
// enough.
func rotate(ctx context.Context, out io.Writer, t team, old *authority) error {
	next, err := newAuthority("the second authority")
	if err != nil {
		return err
	}
	stolen, err := old.issue("a") // must be refused after the rotation
	if err != nil {
		return err
	}
	for _, step := range []struct {
		what    string
		issuer  *authority
		trusted []*authority
	}{
		{"1. All trust both authorities", old, []*authority{old, next}},
		{"2. All have certificates of the second one", next, []*authority{old, next}},
		{"3. All trust only the second one", next, []*authority{next}},
	} {
		fmt.Fprintf(out, "\n%s:\n", step.what)
		for _, n := range t {
			cert, err := step.issuer.issue(n.name)
			if err != nil {
				return err
			}
			n.id.use(mutualTLS(cert, step.trusted...))
		}
		for _, n := range t {
			n.id.closeConnections() // they dial again, with what is valid now
		}
		if err := t.triggerFromEachNode(ctx, out); err != nil {
			return err
		}
	}
	return expectRefusal(ctx, out, "who has a certificate of the first authority", t[0].addr, mutualTLS(stolen, next))
}
