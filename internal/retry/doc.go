// Package retry waits between attempts.
//
// Pause sleeps until a time has passed or a context ends. Backoff computes pauses that double up to
// a limit. Jitter randomises a pause, so that machines that lost the same peer do not all retry at
// once. While repeats a short call that has no context.
//
// Except with While, the caller writes the loop. The caller also decides which errors deserve
// another attempt. Nothing here starts a goroutine or logs.
package retry
