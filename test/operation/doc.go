// Package operation tests what operators meet: starts and stops, upgrades, full disks, backups
// and logs.
package operation
