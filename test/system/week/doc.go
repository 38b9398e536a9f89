// Package week takes examples/shop through a bad week: a web process and three workers under steady traffic, a
// Prometheus with the rules of prometheus/alerts.yml, and a person on call who has only the command and the manual.
// A judge then reads the shop's database, the mail server's records and the alerts.
//
// A second campaign runs the shop with large payloads in 256 MiB of memory, and fills its volumes of 1 GiB.
//
// The campaigns need the build tag "week"; "make week" and "make guest" run them. Without the tag, the tests check the judge and its tools.
//
// They need the program prometheus, and "make week" also needs PostgreSQL. WEEKFLAGS='-keep DIR' keeps the logs.
// The shop's later releases are edits of its source (releases_test.go), so a change of the shop can need a change
// there.
package week
