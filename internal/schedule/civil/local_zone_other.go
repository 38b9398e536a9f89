//go:build !windows

package civil

// windowsZone returns "", because this system is not Windows.
func windowsZone() string { return "" }
