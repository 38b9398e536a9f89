// Package jobs tests what programs do with jobs: put, declare, edit, pause, list and delete
// them.
package jobs
