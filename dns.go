package chronos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// DNS returns a function for Cluster.Discover that resolves a name with net.DefaultResolver.
//
// With a port, as in "orders-peers:7946", it returns the name's A and AAAA records with that port. Without
// one, as in "_cluster._tcp.orders-peers", it returns the addresses and ports of the name's SRV records. A
// name that does not exist has no addresses, which is not an error.
func DNS(name string) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		addrs, err := resolve(ctx, net.DefaultResolver, name)
		if err != nil {
			err = fmt.Errorf("chronos: cannot resolve %q: %w", name, err)
		}
		slices.Sort(addrs)
		return slices.Compact(addrs), err
	}
}

// resolve returns the addresses of a name with a port, or of the targets of its SRV records. If some targets
// fail, it returns the others with the error.
func resolve(ctx context.Context, r *net.Resolver, name string) (addrs []string, err error) {
	if strings.Contains(name, ":") {
		host, port, err := net.SplitHostPort(name)
		if err != nil {
			return nil, err
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return nil, fmt.Errorf("the port %q is not a number from 1 to 65535", port)
		}
		ips, err := r.LookupHost(ctx, host)
		for _, ip := range ips {
			addrs = append(addrs, net.JoinHostPort(ip, port))
		}
		return addrs, unlessNotFound(err)
	}
	_, records, err := r.LookupSRV(ctx, "", "", name)
	err = unlessNotFound(err)
	for _, record := range records {
		ofTarget, failed := resolve(ctx, r, net.JoinHostPort(record.Target, strconv.Itoa(int(record.Port))))
		addrs, err = append(addrs, ofTarget...), errors.Join(err, failed)
	}
	return addrs, err
}

// unlessNotFound returns err, or nil if it only says that a name does not exist.
func unlessNotFound(err error) error {
	if missing := (*net.DNSError)(nil); errors.As(err, &missing) && missing.IsNotFound {
		return nil
	}
	return err
}
