// Package memory measures the peak memory of a process with real payloads or a long history, without mapped files and
// without GOMEMLIMIT, and runs such processes in containers. "make memory", "make small-container", "make containers"
// and "make history-peak" run the tests, on Linux.
package memory
