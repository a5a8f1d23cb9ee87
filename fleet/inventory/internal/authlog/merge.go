package authlog

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Merger combines the several messages that sshd and PAM log for one attempt. It also drops a
// failure of one PAM module if the next module accepts the password. It keeps the order of the
// attempts. The zero value is ready to use.
type Merger struct {
	// sshFailures are the latest failures on SSH connections that are still open.
	sshFailures []Attempt
	// queue has the attempts that have not been emitted yet. Between calls, its first entry is a
	// PAM failure that a later module may still overrule.
	queue []queuedAttempt
}

type queuedAttempt struct {
	Attempt
	// refusedBy lists the PAM modules that have refused this attempt's password.
	refusedBy []string
}

const (
	// moduleTimeout is how long the next PAM module may take to ask its directory service.
	moduleTimeout = 30 * time.Second
	// maxUnmerged bounds each of a Merger's lists.
	maxUnmerged = 256
)

func (m *Merger) clone() Merger { return Merger{slices.Clone(m.sshFailures), slices.Clone(m.queue)} }

// Add takes the attempt parsed from the next message. It calls emit for each attempt that no later
// message can change.
func (m *Merger) Add(a Attempt, emit func(Attempt)) {
	m.emitFinal(a.Time, emit)
	// A PAM message may be merged with a queued one. Any other attempt is queued, unless it is a
	// message of sshd that repeats a counted failure.
	switch {
	case a.module != "":
		m.addPAM(a)
	case !strings.HasPrefix(a.Method, "ssh") || !m.isSSHDuplicate(a):
		m.queue = append(m.queue, queuedAttempt{Attempt: a})
	}
	m.emitFinal(a.Time, emit)
}

// Flush emits the queued attempts, except for failures at the end of the queue that a later message
// may still overrule.
func (m *Merger) Flush(now time.Time, emit func(Attempt)) {
	for slices.ContainsFunc(m.queue, func(q queuedAttempt) bool { return !q.Failed }) {
		emit(m.queue[0].Attempt)
		m.queue = m.queue[1:]
	}
	m.emitFinal(now, emit)
}

// emitFinal emits attempts from the front of the queue, and stops at a PAM failure that may still
// be overruled.
func (m *Merger) emitFinal(now time.Time, emit func(Attempt)) {
	for ; len(m.queue) > 0; m.queue = m.queue[1:] {
		q := m.queue[0]
		if len(q.refusedBy) > 0 && now.Sub(q.Time).Abs() < moduleTimeout && len(m.queue) < maxUnmerged {
			return
		}
		emit(q.Attempt)
	}
}

// addPAM merges a PAM message with the last queued PAM attempt of the same process. If a module
// logs a second message, that message is about another password.
func (m *Merger) addPAM(a Attempt) {
	i := lastIndex(m.queue, func(q queuedAttempt) bool { return q.module != "" && q.Process == a.Process })
	var refusedBy []string
	if i >= 0 && isSameUser(m.queue[i].User, a.User) {
		refusedBy = m.queue[i].refusedBy
	}
	// The message is about the same password as the queued failure if it comes from a module that
	// has not refused that password yet, and login itself has not refused it.
	isSamePassword := len(refusedBy) > 0 && !slices.Contains(refusedBy, a.module) && !slices.Contains(refusedBy, loginProgram)

	// A further refusal of the same password is added to the queued failure, and an acceptance
	// cancels that failure. A message that is neither a refusal nor an acceptance is a login.
	switch {
	case a.Failed && isSamePassword:
		m.queue[i].refusedBy = slices.Concat(refusedBy, []string{a.module})
		m.queue[i].User = cmp.Or(m.queue[i].User, a.User)
	case a.Failed:
		m.queue = append(m.queue, queuedAttempt{a, []string{a.module}})
	case a.moduleAccepted && isSamePassword:
		m.queue = slices.Delete(m.queue, i, i+1)
	// An accepted password is ignored, because the login has a message of its own.
	case a.moduleAccepted:
	case slices.Equal(refusedBy, []string{pamUnix}):
		// A later module, which logs nothing, has let the user in.
		m.queue = append(slices.Delete(m.queue, i, i+1), queuedAttempt{Attempt: a})
	default:
		m.queue = append(m.queue, queuedAttempt{Attempt: a})
	}
}

// isSameUser reports whether two names may mean the same user. A PAM module may name no user, or
// add the domain.
func isSameUser(a, b string) bool {
	a, _, _ = strings.Cut(accountKey(a), "@")
	b, _, _ = strings.Cut(accountKey(b), "@")
	return a == b || a == "" || b == ""
}

// isSSHDuplicate reports whether a message of sshd only repeats a failure that was already counted
// for its connection. It also keeps m.sshFailures up to date.
func (m *Merger) isSSHDuplicate(a Attempt) bool {
	// Look for a PAM error that belongs to this connection. sshd logs PAM errors without the port,
	// and with UseDNS also without the address. So the process ID is needed to distinguish
	// connections that are open at the same time.
	isPAMError := func(f Attempt) bool {
		return f.port == 0 && f.User == a.User && (f.Origin == a.Origin || !f.Origin.IsValid())
	}
	pamErrorIndex := lastIndex(m.sshFailures, func(f Attempt) bool { return isPAMError(f) && f.Process == a.Process })
	isSameConnection := func(f Attempt) bool { return f.Origin == a.Origin && f.port == a.port }
	if pamErrorIndex < 0 && (a.Method == sshInteractive || !slices.ContainsFunc(m.sshFailures, isSameConnection)) {
		pamErrorIndex = lastIndex(m.sshFailures, isPAMError)
	}

	process := a.Process
	if pamErrorIndex >= 0 {
		process = m.sshFailures[pamErrorIndex].Process
	}

	switch {
	// The connection has ended or logged in.
	case a.GaveUp || !a.Failed:
		before := len(m.sshFailures)
		m.sshFailures = slices.DeleteFunc(m.sshFailures, func(f Attempt) bool { return isSameConnection(f) || isPAMError(f) && f.Process == process })
		return a.GaveUp && len(m.sshFailures) < before
	// sshd repeats the PAM error, with the port.
	case a.Method == sshInteractive && a.port != 0 && pamErrorIndex >= 0:
		m.sshFailures[pamErrorIndex] = a
		return true
	// Remember a wrong password, so that later messages about its connection are recognised. A
	// failure with the bare method "ssh" is about the account, and is not remembered.
	case a.Method != "ssh":
		m.sshFailures = append(m.sshFailures[max(0, len(m.sshFailures)+1-maxUnmerged):], a)
	}
	return false
}

// lastIndex returns the index of the last element that matches, or -1.
func lastIndex[T any](all []T, matches func(T) bool) int {
	for i, element := range slices.Backward(all) {
		if matches(element) {
			return i
		}
	}
	return -1
}
