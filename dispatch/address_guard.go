package dispatch

import (
	"fmt"
	"net/netip"
	"strings"
	"syscall"

	"code.dny.dev/ssrf"
)

// BlockedError means that a webhook was not sent, because webhooks must not reach its address.
// It is permanent.
type BlockedError struct {
	Addr   netip.Addr
	Rule   string // what kind of address it is
	Always bool   // no option allows the address
}

// Error says why the address is refused and what to do.
func (e *BlockedError) Error() string {
	remedy := "private addresses are blocked on this node (BlockPrivate); " +
		"use a public address, or switch the block off if this target is meant"
	if e.Always {
		remedy = "webhooks never reach link-local and cloud-metadata addresses; change the webhook's URL"
	}
	return fmt.Sprintf("address %s is refused: %s; %s", e.Addr, e.Rule, remedy)
}

// Guard returns the address check of this package's own client, for the Control field of a
// net.Dialer. It always refuses link-local addresses and cloud metadata services. blockPrivate
// adds loopback, private and all other special-purpose ranges.
//
// It checks the address right before the connection, after name resolution. So it also protects
// against DNS rebinding, and covers every redirect.
func Guard(blockPrivate bool) func(network, address string, c syscall.RawConn) error {
	var private *ssrf.Guardian
	if blockPrivate {
		private = ssrf.New(ssrf.WithAnyPort(), ssrf.WithAnyNetwork(),
			ssrf.WithDeniedV4Prefixes(netip.MustParsePrefix("168.63.129.16/32"))) // Azure's platform address
	}
	metadata := metadataRules()
	return func(network, address string, _ syscall.RawConn) error {
		if network != "tcp4" && network != "tcp6" {
			return fmt.Errorf("network %q is refused: webhooks use TCP", network)
		}
		target, err := netip.ParseAddrPort(address)
		if err != nil {
			return fmt.Errorf("address %q is refused: %w", address, err)
		}
		addr := target.Addr().Unmap().WithZone("")
		// A gateway may forward to an IPv4 address inside the IPv6 address, so check both.
		for _, ip := range append(embeddedIPv4(addr), addr) {
			if rule := alwaysRefused(ip, metadata); rule != "" {
				return &BlockedError{Addr: addr, Rule: rule, Always: true}
			}
		}
		if private == nil {
			return nil
		}
		return refusePrivate(private, addr)
	}
}

// refusePrivate refuses special-purpose ranges. Behind the well-known NAT64 prefix, it checks
// the embedded IPv4 address, because IPv6-only networks reach public IPv4 addresses that way.
func refusePrivate(g *ssrf.Guardian, addr netip.Addr) error {
	ip := addr
	if ssrf.IPv6NAT64Prefix.Contains(addr) {
		ip = embeddedIPv4(addr)[0]
	}
	err := g.SafeAddr(ip)
	if err == nil {
		return nil
	}
	// Keep only the part of the library's error text that describes the range.
	rule := err.Error()
	if _, after, ok := strings.Cut(rule, "destination "); ok {
		rule = strings.TrimPrefix(after, "as ")
	}
	return &BlockedError{Addr: addr, Rule: "private or special-purpose range " + strings.Trim(rule, "()")}
}

// rule is an address range with its description.
type rule struct {
	prefix netip.Prefix
	name   string
}

// metadataRules lists the addresses at which cloud providers return credentials, except
// link-local ones.
func metadataRules() []rule {
	p := netip.MustParsePrefix
	return []rule{
		{p("168.63.129.16/32"), "Azure platform address"},
		{p("100.100.100.200/32"), "Alibaba Cloud metadata service"},
		{p("192.0.0.192/32"), "Oracle Cloud metadata service"},
		{p("fd00:ec2::/32"), "AWS metadata service"},
		{p("fd20:ce::/32"), "Google Cloud metadata service"},
		{p("fd00:42::42/128"), "Scaleway metadata service"},
		{p("fd00:a9fe:a9fe::/48"), "Linode metadata service"},
	}
}

// alwaysRefused returns why no webhook may reach ip, or "" if it may.
func alwaysRefused(ip netip.Addr, metadata []rule) string {
	if ip.IsLinkLocalUnicast() || ip.IsLinkLocalMulticast() || ip.IsInterfaceLocalMulticast() {
		return "link-local address"
	}
	for _, r := range metadata {
		if r.prefix.Contains(ip) {
			return r.name + " (" + r.prefix.String() + ")"
		}
	}
	return ""
}

// embeddedIPv4 returns the IPv4 addresses that an IPv6 address may stand for. It knows NAT64
// (RFC 6052, and RFC 8215 in its two usual forms), SIIT (RFC 2765), 6to4, Teredo, and the old
// IPv4-compatible form.
func embeddedIPv4(addr netip.Addr) []netip.Addr {
	if !addr.Is6() {
		return nil
	}
	b := addr.As16()
	last := netip.AddrFrom4([4]byte(b[12:16]))
	in := func(prefix string) bool { return netip.MustParsePrefix(prefix).Contains(addr) }
	switch {
	case in("64:ff9b::/96"), in("::ffff:0:0:0/96"), in("::/96"): // NAT64, SIIT, IPv4-compatible
		return []netip.Addr{last}
	case in("64:ff9b:1::/48"): // local NAT64: after a prefix of 96 bits, or of 48, where byte 8 is reserved
		return []netip.Addr{last, netip.AddrFrom4([4]byte{b[6], b[7], b[9], b[10]})}
	case in("2002::/16"): // 6to4
		return []netip.Addr{netip.AddrFrom4([4]byte(b[2:6]))}
	case in("2001::/32"): // Teredo, which inverts the bits
		return []netip.Addr{netip.AddrFrom4([4]byte{^b[12], ^b[13], ^b[14], ^b[15]})}
	}
	return nil
}
