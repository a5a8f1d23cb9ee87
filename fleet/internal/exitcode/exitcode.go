package exitcode

import "errors"

// exit is an *exec.ExitError, or the like for a program that is no child of this process.
type exit interface {
	error
	ExitCode() int
}

// Of is the exit code of the program behind err; 0 where there is none.
func Of(err error) int {
	if e, ok := errors.AsType[exit](err); ok {
		return e.ExitCode()
	}
	return 0
}
