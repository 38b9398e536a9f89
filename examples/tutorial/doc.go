// Tutorial is the web service that docs/tutorial.md builds step by step.
//
//	CHRONOS_PASSWORD=secret go run .
//	curl -X POST localhost:8080/signup/ada
//
// Edit the pages first: a test follows their steps, and compares the result with these files.
package main
