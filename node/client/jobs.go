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

// Limits of a job.
const (
	MaxWork    = job.MaxWork
	MaxTimeout = job.MaxTimeout
	// AtLayout is that of a schedule's time.
	AtLayout = job.AtLayout
	// UndoAfter is how long a machine may be out of reach by default.
	UndoAfter = probation.Limit
	// HeldBack begins the reason of a job that waits for the end of a crisis.
	HeldBack = job.HeldBack
	// TimedOut is the reason of a run whose work has taken longer than its timeout.
	TimedOut = job.TimedOut
)

// RunWord is the state of a run as people and JSON have it: "done".
func RunWord(s jobv1.State) string { return job.Word(s) }

// RunOver tells whether a run will not change any more.
func RunOver(s jobv1.State) bool { return job.Over(s) }

// WorkSummary is a job's work in one printable line.
func WorkSummary(w *jobv1.Work) string { return job.Summary(w) }

// PolledEffect says what work does to a device without an agent.
func PolledEffect(w *jobv1.Work) string {
	return map[string]string{
		"on":       "the power is switched on",
		"reset":    "a hard reset, without a warning; what is not saved is lost",
		"shutdown": "the power button is pressed, without a warning",
		"off":      "the power is cut, without a warning; what is not saved is lost",
	}[job.PolledAction(w)]
}

// TargetWord is what the targets of work are called: "machine", "sensor" or "virtual machine".
func TargetWord(w *jobv1.Work) string { return job.TargetWord(w) }

// ValidVariable tells whether a parameter or a secret can have that name.
func ValidVariable(name string) bool { return job.ValidVariable(name) }

// NeedsApproval refuses to run a job at once that needs a second signature.
func NeedsApproval(machines int) error {
	return fault.New(fault.Denied, "a job for %d machines needs the signature of a second admin", machines).
		Try("warren job create with the same arguments, which another admin then approves").Because("needs-approval")
}

// NewRunner hands jobs to a member. It is made for thousands at a time: it buffers
// little for a slow reader, and notices within ten seconds that the member is gone.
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
	// Limit is how many bytes of both together.
	Limit int

	head, tail []byte
	size       uint64
}

// Add takes a piece that starts at an offset, which may leap ahead.
func (e *Excerpt) Add(offset uint64, piece []byte) {
	if offset > e.size {
		e.size = offset
		e.tail = nil
	}
	half := e.Limit / 2
	rest := piece
	if e.size == uint64(len(e.head)) {
		n := min(half-len(e.head), len(piece))
		e.head = append(e.head, piece[:n]...)
		rest = piece[n:]
	}
	if e.tail = append(e.tail, rest[max(0, len(rest)-half):]...); len(e.tail) > 2*half {
		e.tail = e.tail[:copy(e.tail, e.tail[len(e.tail)-half:])]
	}
	e.size += uint64(len(piece))
}

// Size is the length of all the output so far.
func (e *Excerpt) Size() uint64 { return e.size }

// Bytes is a copy of what was kept, with a line in the place of what was not.
func (e *Excerpt) Bytes() []byte {
	tail := e.tail[max(0, len(e.tail)-e.Limit/2):]
	var gap []byte
	if missing := e.size - uint64(len(e.head)+len(tail)); missing > 0 {
		gap = fmt.Appendf(nil, "\n[%d bytes left out]\n", missing)
	}
	return slices.Concat(e.head, gap, tail)
}
