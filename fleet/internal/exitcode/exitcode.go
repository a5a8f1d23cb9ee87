package exitcode

import "errors"

// exitCoder is an *exec.ExitError, or a similar error from a program that is not a child of this
// process.
type exitCoder interface {
	error
	ExitCode() int
}

// Of returns the exit code that err carries, or 0 if it carries none.
func Of(err error) int {
	if e, ok := errors.AsType[exitCoder](err); ok {
		return e.ExitCode()
	}
	return 0
}
