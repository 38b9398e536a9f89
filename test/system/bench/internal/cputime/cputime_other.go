//go:build !unix

package cputime

import "time"

func used() (own, children time.Duration) { return 0, 0 }
