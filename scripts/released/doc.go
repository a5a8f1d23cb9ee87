// Command released builds warren as of an earlier commit, and prints the program's path. It is
// internal/testing/releasetest for shell scripts, which run it in the root of the clone.
package main
