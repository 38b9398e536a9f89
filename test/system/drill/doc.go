// Package drill deploys, kills and loses real processes that have no disk but their automatic backups, and judges
// from a journal outside what they have lost.
package drill
