package forward

import (
	"fmt"
	"sync"
)

// maxNotes limits the destinations and refusals that one session writes to the audit log.
const maxNotes = 32

// auditor writes what a session forwards to the audit log: each destination once, and at the end
// the number of connections.
type auditor struct {
	note     func(string)
	protocol string

	mu          sync.Mutex
	noted       map[string]bool
	connections int
	failed      int
	unlisted    int // notes that were dropped because of maxNotes
}

func newAuditor(note func(string), udp bool) *auditor {
	if note == nil {
		note = func(string) {}
	}
	return &auditor{note: note, protocol: Protocol(udp), noted: map[string]bool{}}
}

func (a *auditor) noteDestination(to Address) {
	a.noteOnce(fmt.Sprintf("forwarding to %s/%s", to, a.protocol))
}

func (a *auditor) noteListening(at Address) {
	a.noteOnce(fmt.Sprintf("listening on %s/%s", at, a.protocol))
}

func (a *auditor) noteRefusal(at Address, reason error) {
	a.noteOnce(fmt.Sprintf("refused %s/%s: %v", at, a.protocol, reason))
}

func (a *auditor) noteOnce(what string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	switch {
	case a.noted[what]:
		return
	case len(a.noted) == maxNotes:
		a.unlisted++
	default:
		a.noted[what] = true
		a.note(what) // does not block
	}
}

// countConnection adds a connection, which failed if err is not nil.
func (a *auditor) countConnection(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.connections++
	if err != nil {
		a.failed++
	}
}

// summaryText returns the totals. It takes no lock, so call it after all connections have ended.
func (a *auditor) summaryText() string {
	what := fmt.Sprintf("connections: %d, failed: %d", a.connections, a.failed)
	if a.unlisted > 0 {
		what += fmt.Sprintf(", to destinations not listed: %d", a.unlisted)
	}
	return what
}
