package authlog

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"net/netip"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/safetext"
)

// Review goes through the attempts that are new in a log, the oldest first.
type Review struct {
	// History is the one that the review began with, and what it has added.
	History History
	// Learning is set while the attempts are of the time before warren looked. Those only
	// make networks familiar.
	Learning bool
	Events   []*fleetv1.Event
	// Incidents are the series that alert of the suspicious logins among them.
	Incidents []fleet.Sample

	now time.Time
	// Both are by accountKey.
	exists, isAdmin map[string]bool
}

const (
	// manyFailures is the streak after which a login is suspicious.
	manyFailures = 10
	// failuresEvery is the least time between two events that count failures.
	failuresEvery = 15 * time.Minute
	// In an hour, maxRepeated events may say the same, and maxDistinct different things may be
	// said. Suspicious logins have maxSuspicious more.
	maxRepeated   = 5
	maxDistinct   = 40
	maxSuspicious = 20
	// maxName is where a user's name or a method is cut, in bytes.
	maxName = 100
)

// NewReview continues a history, which it leaves unchanged. It is learning if the history is of
// another log. The keys of accounts and admins are the names of the machine's users.
func NewReview(h History, log string, accounts, admins map[string]string, now time.Time) *Review {
	r := &Review{History: h.cloneAt(now), Learning: h.Log != log, now: now, exists: map[string]bool{}, isAdmin: map[string]bool{}}
	if r.Learning {
		r.History.Log = log
		r.History.Cursor = ""
	}

	// An account that has logged in before exists, also if only a directory has it.
	for accountAndNetwork := range r.History.Networks {
		end := max(0, strings.LastIndex(accountAndNetwork, " "))
		r.exists[accountAndNetwork[:end]] = true
	}
	for name := range accounts {
		r.exists[accountKey(name)] = true
	}
	for name := range admins {
		r.exists[accountKey(name)] = true
		r.isAdmin[accountKey(name)] = true
	}

	if now.Sub(h.Hour).Abs() >= time.Hour {
		r.beginHour()
	}
	return r
}

// accountKey ignores case and the domain, as people do who log in to Windows or a directory.
func accountKey(user string) string {
	return strings.ToLower(user[strings.LastIndex(user, `\`)+1:])
}

// userKey keeps the attempts at the machine itself apart from those over the network. A name that
// is not known may be of a directory's user, or a password. It gets a checksum that is too short to
// tell which.
func (r *Review) userKey(a Attempt) string {
	name := accountKey(a.User)
	if !r.exists[name] {
		name = fmt.Sprintf("#%04x", uint16(crc32.ChecksumIEEE([]byte(name))))
	}

	switch {
	case a.User == "":
		return ""
	case a.Method == "console" || a.Method == "desktop":
		return "here as " + name
	}
	return "as " + name
}

func (r *Review) beginHour() {
	h := &r.History
	if h.Omitted > 0 {
		summary := fmt.Sprintf("further logins in one hour, which are not listed: %d", h.Omitted)
		r.Events = append(r.Events, &fleetv1.Event{Kind: fleet.LoginOmitted, Count: h.Omitted, Summary: summary})
	}
	h.Hour = r.now
	h.Omitted = 0
	clear(h.Told)
}

// Add takes the next message of an attempt.
func (r *Review) Add(a Attempt) {
	a.User = copyName(a.User)
	a.Method = copyName(a.Method)
	if a.Time.After(r.now) || a.Time.Unix() < 0 { // JSON cannot hold every time
		a.Time = r.now
	}
	r.History.merger.Add(a, r.addMerged)
}

// Learn takes an attempt of the time before warren looked at its log, and only makes its network familiar.
func (r *Review) Learn(a Attempt) {
	learning := Review{History: r.History, Learning: true, now: r.now, isAdmin: r.isAdmin}
	learning.History.merger = Merger{}
	learning.Add(a)
}

// IsWaiting reports whether a failure waits for the rest of its messages, so that the log should be
// read again soon, even if it has not changed.
func (r *Review) IsWaiting() bool { return len(r.History.merger.held) > 0 }

func (r *Review) addMerged(a Attempt) {
	switch {
	case !a.Failed:
		r.addLogin(a)
	case !r.Learning:
		r.addFailure(a)
	}
}

// copyName returns a short, printable copy of a name, which keeps no line of the log alive.
func copyName(name string) string {
	return strings.Clone(safetext.Line(strings.ToValidUTF8(name[:min(len(name), maxName)], "?")))
}

func (r *Review) addFailure(a Attempt) {
	h := &r.History
	h.extendStreak(originKey(a), a)
	h.extendStreak(r.userKey(a), a)

	// What precedes a backslash is as unchecked as a name that does not exist.
	a.User = a.User[strings.LastIndex(a.User, `\`)+1:]
	if !r.exists[accountKey(a.User)] {
		a.User = ""
	}

	h.Failures = failures{h.Failures.Count + 1, a.User, a.Origin, a.Method}
}

func (r *Review) addLogin(a Attempt) {
	h := &r.History
	isAdmin := a.Admin || r.isAdmin[accountKey(a.User)]
	network := networkOf(a.Origin)
	key := accountKey(a.User) + " " + network.String()
	_, isFamiliar := h.Networks[key]
	if network.IsValid() && (isAdmin || !a.Routine) {
		h.rememberNetwork(key, a.Time)
	}
	if r.Learning {
		return
	}

	e := &fleetv1.Event{Kind: fleet.LoginSucceeded, Subject: a.User, Origin: addressText(a.Origin), Method: a.Method}
	e.Summary = a.User + " logged in" + whence(a.Origin, a.Method)
	if isAdmin && network.IsValid() && !isFamiliar {
		e.Kind = fleet.LoginNewNetwork
		e.Summary += ", for the first time from that network"
		r.addIncident(series.LoginNewNetwork, a.User+"@"+network.String())
	}
	if failed := r.failuresBefore(a, isFamiliar); failed >= manyFailures {
		e.Kind = fleet.LoginAfterFailures
		e.Count = failed
		e.Summary += fmt.Sprintf(", after %d failures", failed)
		r.addIncident(series.LoginAfterFailures, strings.TrimSuffix(a.User+"@"+e.GetOrigin(), "@"))
		delete(h.Streaks, originKey(a))
		delete(h.Streaks, r.userKey(a))
	}

	if e.GetKind() != fleet.LoginSucceeded || !a.Routine {
		r.tellLogin(e)
	}
}

// failuresBefore counts the failures from the login's origin, or else those of its account from
// anywhere. The internet tries root's password all day, so the latter count only against a login
// that could be such a guess: one without a key, and not from a network that the user has used.
func (r *Review) failuresBefore(a Attempt, isFamiliar bool) uint32 {
	failed := r.History.streakAt(originKey(a), a.Time).Count
	if a.Method == "ssh publickey" || isFamiliar {
		return failed
	}
	return max(failed, r.History.streakAt(r.userKey(a), a.Time).Count)
}

func (r *Review) addIncident(metric, login string) {
	r.Incidents = append(r.Incidents, fleet.Sample{Name: metric, Thing: login, Value: 1})
	r.Incidents = r.Incidents[max(0, len(r.Incidents)-maxRemembered):]
}

// tellLogin adds the event if the hour has room for it. Repeats run out first, so that a script
// which logs in all day hides nobody.
func (r *Review) tellLogin(e *fleetv1.Event) {
	h := &r.History
	room := maxDistinct
	if e.GetKind() != fleet.LoginSucceeded {
		room += maxSuspicious
	}

	told := h.Told[e.GetSummary()]
	if told >= maxRepeated || told == 0 && len(h.Told) >= room {
		h.Omitted++
		return
	}
	h.Told[e.GetSummary()]++
	r.Events = append(r.Events, e)
}

// Finish ends a reading, and adds the event that counts the failures if one is due.
func (r *Review) Finish() {
	r.History.merger.Flush(r.now, r.addMerged)
	if r.Learning {
		r.History.merger.held = nil
	}

	f := r.History.Failures
	if f.Count == 0 || r.now.Sub(r.History.FailuresTold).Abs() < failuresEvery {
		return
	}

	last := "as " + cmp.Or(f.User, "an unknown user") + whence(f.Origin, f.Method)
	summary := fmt.Sprintf("%d logins failed, the last %s", f.Count, last)
	if f.Count == 1 {
		summary = "a login failed " + last
	}
	r.Events = append(r.Events, &fleetv1.Event{
		Kind: fleet.LoginFailed, Subject: f.User, Origin: addressText(f.Origin), Method: f.Method, Count: f.Count, Summary: summary,
	})
	r.History.Failures = failures{}
	r.History.FailuresTold = r.now
}

func addressText(origin netip.Addr) string {
	if !origin.IsValid() {
		return ""
	}
	return origin.String()
}

func whence(origin netip.Addr, method string) string {
	if !origin.IsValid() {
		return " (" + method + ")"
	}
	return fmt.Sprintf(" from %s (%s)", origin, method)
}
