//go:build !unix

package main

func wakeUps() float64 { return 0 }
