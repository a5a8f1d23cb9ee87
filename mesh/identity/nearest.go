package identity

// Nearest returns the name of which word is most likely a misspelling, or "" if none of names is
// close. It ignores letter case and punctuation.
func Nearest(word string, names []string) (nearest string) {
	want := Label(word)
	bestDistance := min(3, 1+len(want)/4) + 1
	for _, name := range names {
		if d := editDistance(want, Label(name)); d < bestDistance {
			nearest = name
			bestDistance = d
		}
	}
	return nearest
}

// editDistance counts the insertions, deletions, replacements and swaps of adjacent bytes that turn
// a into b.
func editDistance(a, b string) int {
	twoRowsUp := make([]int, len(b)+1)
	prevRow := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}

	for i := range len(a) {
		twoRowsUp, prevRow, row = prevRow, row, twoRowsUp
		row[0] = i + 1
		for j := range len(b) {
			row[j+1] = min(prevRow[j], prevRow[j+1], row[j]) + 1
			canSwap := i > 0 && j > 0
			if a[i] == b[j] {
				row[j+1] = prevRow[j]
			} else if canSwap && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], twoRowsUp[j-1]+1)
			}
		}
	}
	return row[len(b)]
}
