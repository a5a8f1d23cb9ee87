package authlog

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Merger makes one attempt of the several messages that sshd and PAM log for it, and none of a
// failure that the next module of PAM overrules. It keeps the order. The zero value has seen nothing.
type Merger struct {
	// refused are the latest failures of sshd's connections that have not ended.
	refused []Attempt
	// held begins with a failure of PAM that may yet be overruled.
	held []heldAttempt
}

type heldAttempt struct {
	Attempt
	// refusedBy are the modules that have refused this one password.
	refusedBy []string
}

const (
	// modulePatience is how long PAM's next module may take to ask its directory.
	modulePatience = 30 * time.Second
	// maxUnmerged bounds each of a Merger's lists.
	maxUnmerged = 256
)

func (m *Merger) clone() Merger { return Merger{slices.Clone(m.refused), slices.Clone(m.held)} }

// Add takes the next message, and passes on the attempts that are certain by then.
func (m *Merger) Add(a Attempt, each func(Attempt)) {
	m.release(a.Time, each)
	switch {
	case a.module != "":
		m.addPAM(a)
	case !strings.HasPrefix(a.Method, "ssh") || !m.repeatsSSH(a):
		m.held = append(m.held, heldAttempt{Attempt: a})
	}
	m.release(a.Time, each)
}

// Flush passes on all but the failures at the end that a later message may overrule.
func (m *Merger) Flush(now time.Time, each func(Attempt)) {
	for slices.ContainsFunc(m.held, func(h heldAttempt) bool { return !h.Failed }) {
		each(m.held[0].Attempt)
		m.held = m.held[1:]
	}
	m.release(now, each)
}

func (m *Merger) release(now time.Time, each func(Attempt)) {
	for ; len(m.held) > 0; m.held = m.held[1:] {
		h := m.held[0]
		if len(h.refusedBy) > 0 && now.Sub(h.Time).Abs() < modulePatience && len(m.held) < maxUnmerged {
			return
		}
		each(h.Attempt)
	}
}

// addPAM goes by the last failure of the same process. A module that speaks again does so of
// another password.
func (m *Merger) addPAM(a Attempt) {
	i := lastIndex(m.held, func(h heldAttempt) bool { return h.module != "" && h.Process == a.Process })
	var refusedBy []string
	if i >= 0 && isSameUser(m.held[i].User, a.User) {
		refusedBy = m.held[i].refusedBy
	}
	isOpen := len(refusedBy) > 0 && !slices.Contains(refusedBy, a.module) && !slices.Contains(refusedBy, loginProgram)

	switch {
	case a.Failed && isOpen:
		m.held[i].refusedBy = slices.Concat(refusedBy, []string{a.module})
		m.held[i].User = cmp.Or(m.held[i].User, a.User)
	case a.Failed:
		m.held = append(m.held, heldAttempt{a, []string{a.module}})
	case a.passed && isOpen:
		m.held = slices.Delete(m.held, i, i+1)
	case a.passed:
	case slices.Equal(refusedBy, []string{pamUnix}): // a module that logs nothing has let the user in
		m.held = append(slices.Delete(m.held, i, i+1), heldAttempt{Attempt: a})
	default:
		m.held = append(m.held, heldAttempt{Attempt: a})
	}
}

// isSameUser allows for a module that names no user, or adds the domain.
func isSameUser(a, b string) bool {
	a, _, _ = strings.Cut(accountKey(a), "@")
	b, _, _ = strings.Cut(accountKey(b), "@")
	return a == b || a == "" || b == ""
}

// repeatsSSH reports whether a message of sshd only repeats a failure of its connection.
func (m *Merger) repeatsSSH(a Attempt) bool {
	// sshd logs PAM's verdict without the port, and with UseDNS without the address. The process tells
	// apart connections that are open at once.
	isVerdict := func(r Attempt) bool {
		return r.port == 0 && r.User == a.User && (r.Origin == a.Origin || !r.Origin.IsValid())
	}
	verdict := lastIndex(m.refused, func(r Attempt) bool { return isVerdict(r) && r.Process == a.Process })
	isOwn := func(r Attempt) bool { return r.Origin == a.Origin && r.port == a.port }
	if verdict < 0 && (a.Method == sshInteractive || !slices.ContainsFunc(m.refused, isOwn)) {
		verdict = lastIndex(m.refused, isVerdict)
	}
	process := a.Process
	if verdict >= 0 {
		process = m.refused[verdict].Process
	}

	switch {
	case a.GaveUp || !a.Failed:
		before := len(m.refused)
		m.refused = slices.DeleteFunc(m.refused, func(r Attempt) bool { return isOwn(r) || isVerdict(r) && r.Process == process })
		return a.GaveUp && len(m.refused) < before
	case a.Method == sshInteractive && a.port != 0 && verdict >= 0:
		m.refused[verdict] = a
		return true
	case a.Method != "ssh":
		m.refused = append(m.refused[max(0, len(m.refused)+1-maxUnmerged):], a)
	}
	return false
}

func lastIndex[T any](all []T, matches func(T) bool) int {
	for i, one := range slices.Backward(all) {
		if matches(one) {
			return i
		}
	}
	return -1
}
