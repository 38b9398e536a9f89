//go:build !compress_early

package store

// largeRecords is the number of records from which a state is large. Bytes would be a poor measure, because large values
// are not in the tables.
const largeRecords = 400_000
