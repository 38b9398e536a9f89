package chronos

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	clusterSecretBytes = 32
	secretAdvice       = `make one with "openssl rand -base64 32"`
)

// decodeSecrets returns the bytes of the secrets. It ignores the line break with which a file ends.
func (c *Cluster) decodeSecrets() (secrets [][]byte, err error) {
	for i, s := range c.Secrets {
		secret, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(s)))
		if err != nil || len(secret) != clusterSecretBytes {
			return nil, invalid("Options.Cluster.Secrets", "secret %d is not %d random bytes in base64; %s", i+1, clusterSecretBytes, secretAdvice)
		}
		secrets = append(secrets, secret)
	}
	return secrets, nil
}

// prepareCluster completes the options of a cluster node with its name and its open port. It fails if ctx
// has ended, with or without a cluster.
func (o *Options) prepareCluster(ctx context.Context) error {
	c, err := o.Cluster, ctx.Err()
	if c == nil {
		return err
	}
	if err == nil && o.Node == "" {
		err = o.nameNode(ctx)
	}
	if err != nil && c.Listener != nil {
		_ = c.Listener.Close()
	}
	if err != nil || c.Listener != nil {
		return err
	}
	if c.Listener, err = new(net.ListenConfig).Listen(ctx, "tcp", c.Listen); err != nil {
		return fmt.Errorf("chronos: cannot open the cluster port (Options.Cluster.Listen): %w", err)
	}
	return nil
}

// nameNode sets Node to the name that the directory has, or else to the host name.
func (o *Options) nameNode(ctx context.Context) (err error) {
	if !o.InMemory {
		cfg := raftfsm.Config{Dir: o.Dir, LockTimeout: min(o.LockTimeout, o.Cluster.JoinTimeout), Logger: o.Logger}
		if o.Node, err = raftfsm.NodeName(ctx, cfg); err != nil || o.Node != "" {
			return errs.Translate(store.ExplainAccess(o.Dir, err))
		}
	}
	if o.Node, err = os.Hostname(); err != nil || checkID("Options.Node", o.Node) != nil {
		return invalid("Options.Node", "is required, because the host name %q cannot be the name of a node", o.Node)
	}
	return nil
}
