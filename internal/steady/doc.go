// Package steady keeps a wall clock that jumps from deleting data.
//
// A Clock counts the time for which the program has run, and keeps that count in a file. While the
// wall clock agrees with the count, both give the same time. After a jump the true time is one of the
// two, and nobody knows which: a machine that was off for a month looks like one whose clock is a
// month ahead. So retention deletes by the earlier one, and dates new data by the later.
//
// A jump is believed once it has lasted for as long as it is wide, or for MaxDoubt of running time.
// Nothing that decides about access uses this package.
package steady
