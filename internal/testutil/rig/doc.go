// Package rig is what tests run whole schedulers with: one scheduler ([InMemory], [OnDisk])
// or several ([InCluster]) on a fake clock, with a record of what they ran.
//
// Time passes only while a test sleeps, so a simulated day takes milliseconds. Every test
// begins at [Epoch], and [At] gives a time of that day.
package rig
