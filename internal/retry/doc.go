// Package retry waits between attempts.
//
// Pause is a sleep that a context ends. Backoff gives pauses that double up to a
// limit, and Jitter spreads a pause, so that machines that lost the same peer do not
// return in step. While repeats a short call that has no context.
//
// The caller keeps the loop, and decides which errors deserve another attempt. Nothing
// here starts a goroutine or logs.
package retry
