//go:build compress_early

package store

// largeRecords is so low for campaigns whose volumes and time do not allow a large state.
const largeRecords = 20
