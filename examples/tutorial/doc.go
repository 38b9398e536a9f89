// Tutorial is the web service that the [tutorial] builds step by step.
//
//	CHRONOS_PASSWORD=secret go run .
//	curl -X POST localhost:8080/signup/ada
//
// Edit the pages first: a test follows their steps, and compares the result with these files.
//
// [tutorial]: https://github.com/chronos-go/chronos/blob/main/docs/tutorial.md
package main
