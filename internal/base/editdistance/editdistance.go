// Package editdistance measures how alike two names are, so that a message can suggest the one that was meant.
package editdistance

// Between returns how many insertions, deletions, replacements and swaps of adjacent bytes
// turn a into b (Damerau-Levenshtein). Its time grows with the product of the lengths.
func Between(a, b string) int {
	// row[j] is the distance of a[:i] and b[:j]; last and before are the two previous rows.
	before := make([]int, len(b)+1)
	last := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		before, last, row = last, row, before
		row[0] = i
		for j := 1; j <= len(b); j++ {
			replaceCost := 1
			if a[i-1] == b[j-1] {
				replaceCost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+replaceCost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
	}
	return row[len(b)]
}
