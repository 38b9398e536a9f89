//go:build unix

package disk

// isHeld reports false, because Unix renames and removes open files.
func isHeld(error) bool { return false }

// isHeldInTree is isHeld for the removal of a directory with its files.
func isHeldInTree(error) bool { return false }
