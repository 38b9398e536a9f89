// Package drill deploys, kills and loses real processes that have no disk but their automatic backups, and judges
// from a journal outside what they have lost. It is a module of its own because of the S3 client. "make drill" runs it.
package drill
