// Package exitcode finds a program's exit code in an error. Package managers report their findings
// by exit code, so both the inventory and the patch jobs need it.
package exitcode
