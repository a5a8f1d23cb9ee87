package forward

import (
	"fmt"
	"sync"
)

// maxNotes bounds the destinations and refusals that one session names.
const maxNotes = 32

// audit tells the audit log what a session forwards: each destination once, and
// at the end how many connections there were.
type audit struct {
	note     func(string)
	protocol string

	mu                            sync.Mutex
	noted                         map[string]bool
	connections, failed, unlisted int
}

func newAudit(note func(string), udp bool) *audit {
	if note == nil {
		note = func(string) {}
	}
	return &audit{note: note, protocol: Protocol(udp), noted: map[string]bool{}}
}

func (a *audit) destination(to Address) { a.once(fmt.Sprintf("forwarding to %s/%s", to, a.protocol)) }

func (a *audit) listening(at Address) { a.once(fmt.Sprintf("listening on %s/%s", at, a.protocol)) }

func (a *audit) refused(at Address, why error) {
	a.once(fmt.Sprintf("refused %s/%s: %v", at, a.protocol, why))
}

func (a *audit) once(what string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.noted[what]:
	case len(a.noted) == maxNotes:
		a.unlisted++
	default:
		a.noted[what] = true
		a.note(what) // does not block
	}
}

// count adds a connection, which failed if err is not nil.
func (a *audit) count(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.connections++
	if err != nil {
		a.failed++
	}
}

// summary is called when all connections have ended.
func (a *audit) summary() string {
	what := fmt.Sprintf("connections: %d, failed: %d", a.connections, a.failed)
	if a.unlisted > 0 {
		what += fmt.Sprintf(", to destinations not listed: %d", a.unlisted)
	}
	return what
}
