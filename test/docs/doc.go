// Package docs compares the documentation with the code: snippets, links, quoted messages and
// schedules.
package docs
