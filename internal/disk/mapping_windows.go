package disk

// CheckMappings returns nil, because each file system of Windows has shared memory maps.
func CheckMappings(string) error { return nil }
