package filecopy

import "os"

// nextData returns offset unchanged, so the holes of a sparse file are read. On macOS, SEEK_DATA
// jumps over the data in which the offset lies, and APFS can report holes where a file has data.
// Blocks of zeros are still not sent.
func nextData(_ *os.File, offset int64) int64 { return offset }
