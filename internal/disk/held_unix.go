//go:build unix

package disk

// IsHeld reports false, because Unix renames and removes open files.
func IsHeld(error) bool { return false }

// isHeldInTree is IsHeld for the removal of a directory with its files.
func isHeldInTree(error) bool { return false }
