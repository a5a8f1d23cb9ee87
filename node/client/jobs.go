package client

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/job"
	"warren/fleet/probation"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/peertls"
)

// A job is a signed request to do some work, such as a script or a built-in action, on a set of
// devices. A run is one execution of it on one device. The CLI reaches the node's subsystems only
// through this package, so this file passes on what it needs of package job.

// Limits and other constants of jobs, re-exported for the node's clients.
const (
	MaxWork    = job.MaxWork
	MaxTimeout = job.MaxTimeout
	// AtLayout is the layout of the time in a schedule.
	AtLayout = job.AtLayout
	// UndoAfter is how long, by default, a machine may be unreachable before a job is undone.
	UndoAfter = probation.Limit
	// HeldBack begins the reason given for a job that is paused while an admin has declared a
	// crisis.
	HeldBack = job.HeldBack
	// TimedOut is the reason of a run whose work has taken longer than its timeout.
	TimedOut = job.TimedOut
)

// RunWord returns the name of a run's state as shown to users and in JSON, such as "done".
func RunWord(s jobv1.State) string { return job.Word(s) }

// RunOver reports whether a run's state is final.
func RunOver(s jobv1.State) bool { return job.Over(s) }

// WorkSummary describes a job's work in one printable line.
func WorkSummary(w *jobv1.Work) string { return job.Summary(w) }

// PolledEffect describes what a power action does to a device that is polled instead of running
// warren. It returns "" for other work.
func PolledEffect(w *jobv1.Work) string {
	return map[string]string{
		"on":       "the power is switched on",
		"reset":    "a hard reset, without a warning; what is not saved is lost",
		"shutdown": "the power button is pressed, without a warning",
		"off":      "the power is cut, without a warning; what is not saved is lost",
	}[job.PolledAction(w)]
}

// TargetWord returns the noun for the work's targets: "machine", "sensor" or "virtual machine".
func TargetWord(w *jobv1.Work) string { return job.TargetWord(w) }

// ValidVariable reports whether name is valid for a parameter or a secret.
func ValidVariable(name string) bool { return job.ValidVariable(name) }

// NeedsApproval returns the error for a job that cannot run at once, because it needs a second
// signature.
func NeedsApproval(machines int) error {
	return fault.New(fault.Denied, "a job for %d machines needs the signature of a second admin", machines).
		Try("warren job create with the same arguments, which another admin then approves").Because("needs-approval").Says(fault.NeedsSecondAdmin, fmt.Sprint(machines))
}

// NewRunner returns a client that sends jobs to a member, and a function that closes it. Thousands
// may be open at once, so it buffers little for a slow reader, and notices within ten seconds that
// the member is gone.
func NewRunner(dial PeerDial) (jobv1connect.RunnerServiceClient, func()) {
	const maxUpdate = 1 << 20
	t := peertls.Transport(dial)
	t.HTTP2.MaxReceiveBufferPerStream = 256 << 10
	t.HTTP2.SendPingTimeout = 5 * time.Second
	t.HTTP2.PingTimeout = 5 * time.Second

	opts := append(Uncompressed(), rpc.ReadLimit(maxUpdate))
	return jobv1connect.NewRunnerServiceClient(rpc.Client(&http.Client{Transport: t}, "http://peer", opts...)), t.CloseIdleConnections
}

// Excerpt keeps the beginning and the end of a run's output.
type Excerpt struct {
	// Limit is the total number of bytes kept of the beginning and the end.
	Limit int

	head, tail []byte
	size       uint64
}

// Add appends a piece of output that starts at offset. The offset may skip ahead, leaving a gap.
func (e *Excerpt) Add(offset uint64, piece []byte) {
	if offset > e.size {
		e.size = offset
		e.tail = nil
	}

	half := e.Limit / 2
	rest := piece
	if e.size == uint64(len(e.head)) { // the head still has all the output, and may grow
		n := min(half-len(e.head), len(piece))
		e.head = append(e.head, piece[:n]...)
		rest = piece[n:]
	}

	// The tail may grow to twice its size before it is trimmed, which saves copying.
	e.tail = append(e.tail, rest[max(0, len(rest)-half):]...)
	if len(e.tail) > 2*half {
		e.tail = e.tail[:copy(e.tail, e.tail[len(e.tail)-half:])]
	}
	e.size += uint64(len(piece))
}

// Size returns the length of all the output so far.
func (e *Excerpt) Size() uint64 { return e.size }

// Bytes returns a copy of the kept output, with a marker line in place of the omitted bytes.
func (e *Excerpt) Bytes() []byte {
	tail := e.tail[max(0, len(e.tail)-e.Limit/2):]
	var gap []byte
	if missing := e.size - uint64(len(e.head)+len(tail)); missing > 0 {
		gap = fmt.Appendf(nil, "\n[%d bytes left out]\n", missing)
	}
	return slices.Concat(e.head, gap, tail)
}
