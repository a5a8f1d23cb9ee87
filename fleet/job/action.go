package job

import (
	"context"
	"io"

	jobv1 "warren/api/warren/job/v1"
)

// MarkVariable is the environment variable that marks every process of a run. The runner finds
// the processes by it, even if they have detached from their parent.
const MarkVariable = "WARREN_RUN"

// Action is work that is built into warren. It runs in a process of its own, as the
// job's OS user and outside the node's service, so it may restart the node.
type Action struct {
	// Name is "noun.verb".
	Name string
	// Check returns an error, worded for the user, if Do would not understand the arguments or
	// options. It does no I/O. The technician's node calls it before signing, and the target
	// machine calls it again before Do.
	Check func(*jobv1.Action) error
	// Do does the work. ctx ends on a timeout or a cancellation. An error is printed,
	// and fails the run with exit code 1.
	Do func(ctx context.Context, c Call) error
}

// Call is one attempt at an action.
type Call struct {
	*jobv1.Action
	Stdout, Stderr io.Writer
	// Thing is the subject of the alert that triggered a remediation, such as a service or a mount
	// point. It comes unsigned from a controller, so act on it only if the machine itself confirms
	// the fault.
	Thing string
	// Changed adds a change to the run's result.
	Changed func(*jobv1.Change)
	// Checkpoint saves state, and returns once it is on disk. If a signal or a shutdown then ends
	// the process, the run is not over: once the node runs again, Do is called again with that
	// state as Resumed. After ctx has ended, Do has a minute to return, or an hour if it has
	// written a checkpoint.
	Checkpoint func(state []byte) error
	Resumed    []byte
}
