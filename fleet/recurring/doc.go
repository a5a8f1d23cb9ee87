// Package recurring says when a recurring maintenance window is open.
//
// A window opens by the wall clock of its time zone, by the same rules as a scheduled job starts.
// On the night when clocks go back, it opens only once. If clocks go forward and skip its minute,
// it opens right after the jump. It then stays open for its duration, measured in elapsed time. The
// package reads no clock.
package recurring
