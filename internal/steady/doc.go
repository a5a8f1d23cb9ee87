// Package steady provides a clock for retention, so that a jump of the wall clock does not delete
// data.
//
// A Clock keeps a time of its own, which it advances by the time for which the program has run, and
// stores in a file. Normally this counted time equals the wall clock. After a jump of the wall
// clock they differ, and nobody knows which one is right: a machine that was off for a month looks
// like one whose clock is a month ahead. So retention deletes by the earlier of the two times, and
// dates new data by the later.
//
// The Clock accepts a jump once the program has run for as long as the jump is large, or for
// MaxDoubt. Nothing that decides about access uses this package.
package steady
