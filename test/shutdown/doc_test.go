// Package shutdown stops real processes with SIGTERM, as docker, Kubernetes and
// systemd do, and looks at what is in their directories afterwards.
package shutdown
