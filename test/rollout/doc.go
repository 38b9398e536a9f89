// Package rollout replaces, kills and scales real processes, which find each other through a DNS server
// on the loopback interface.
package rollout
