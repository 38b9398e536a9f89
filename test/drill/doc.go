// Package drill is where backups are tried as an operator depends on them. "make drill" runs the tests. They are in the
// module processes, so that programs which import Chronos do not require the S3 client.
package drill
