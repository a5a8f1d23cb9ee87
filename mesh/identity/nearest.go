package identity

// Nearest is the one of names that word is probably a misspelling of, or empty. Letter case and
// punctuation do not count.
func Nearest(word string, names []string) (nearest string) {
	want := Label(word)
	least := min(3, 1+len(want)/4) + 1
	for _, name := range names {
		if d := edits(want, Label(name)); d < least {
			nearest = name
			least = d
		}
	}
	return nearest
}

// edits counts the bytes to insert, delete, replace or swap with their neighbour to make b of a.
func edits(a, b string) int {
	older := make([]int, len(b)+1)
	old := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		older, old, row = old, row, older
		row[0] = i + 1
		for j := range len(b) {
			row[j+1] = min(old[j], old[j+1], row[j]) + 1
			if a[i] == b[j] {
				row[j+1] = old[j]
			} else if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], older[j-1]+1)
			}
		}
	}
	return row[len(b)]
}
