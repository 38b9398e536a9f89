// Package command defines the commands of the log and their results. It also defines their encoding
// in log entries, the size limits of an entry, and the effects of a committed one.
package command
