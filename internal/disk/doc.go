// Package disk looks after a directory and the volume that it is on. It locks the directory for
// one process, keeps some of the volume free, makes renames survive a power cut, and moves
// damaged files to quarantine.
package disk
