// Package operation tests what operators meet: starts and stops, upgrades, wrong clocks, full
// disks, backups, logs and alerts.
package operation
