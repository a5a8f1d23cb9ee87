// Package exitcode finds a program's exit code in an error. Package managers say by it
// what they found, so inventory and patching both read it.
package exitcode
