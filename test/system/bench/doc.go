// Package bench compares Chronos with its peers, in one run each. The benchmarks here are of what
// the libraries compute; peers measures whole schedulers.
//
//	go test -bench . -benchmem
//	go run ./peers
package bench
