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

// Review turns the new attempts in a log into events and incidents. The caller adds the attempts
// oldest first, and then calls Finish.
type Review struct {
	// History is a copy of the history that the review started from, updated by each attempt.
	History History
	// Learning is true while the attempts date from before warren first read this log. Such
	// attempts cause no events; they only mark their networks as familiar.
	Learning bool
	Events   []*fleetv1.Event
	// Incidents has a sample for each suspicious login, which raises an alert.
	Incidents []fleet.Sample

	now time.Time
	// The keys of both maps come from accountKey.
	accountExists, isAdmin map[string]bool
}

const (
	// suspiciousStreak is the number of failures after which a successful login is suspicious.
	suspiciousStreak = 10
	// failureEventInterval is the minimum time between two events that report failures.
	failureEventInterval = 15 * time.Minute
	// In one hour, at most maxRepeated login events may have the same summary, and there may be at
	// most maxDistinct different summaries. Suspicious logins may add maxSuspicious further
	// summaries.
	maxRepeated   = 5
	maxDistinct   = 40
	maxSuspicious = 20
	// maxNameBytes is the length at which a user name or a method is cut.
	maxNameBytes = 100
)

// NewReview starts a review of the named log from a copy of h. The review is in learning mode if h
// belongs to another log. The keys of accounts and admins are the names of the machine's users.
func NewReview(h History, log string, accounts, admins map[string]string, now time.Time) *Review {
	r := &Review{History: h.cloneAt(now), Learning: h.Log != log, now: now, accountExists: map[string]bool{}, isAdmin: map[string]bool{}}
	if r.Learning {
		r.History.Log = log
		r.History.Cursor = ""
	}

	// An account that has logged in before exists, even if only a directory service knows it.
	for accountAndNetwork := range r.History.Networks {
		end := max(0, strings.LastIndex(accountAndNetwork, " "))
		r.accountExists[accountAndNetwork[:end]] = true
	}
	for name := range accounts {
		r.accountExists[accountKey(name)] = true
	}
	for name := range admins {
		r.accountExists[accountKey(name)] = true
		r.isAdmin[accountKey(name)] = true
	}

	if now.Sub(h.HourStart).Abs() >= time.Hour {
		r.beginHour()
	}
	return r
}

// accountKey returns a user name in lower case and without a `DOMAIN\` prefix, because people vary
// both when they log in to Windows or to a directory service.
func accountKey(user string) string {
	return strings.ToLower(user[strings.LastIndex(user, `\`)+1:])
}

// userKey returns the key in History.Streaks for an attempt's user, or "" if it names none. Local
// and remote attempts have different keys. An unknown name may belong to a user of a directory
// service, or it may be a password. So it is replaced by a checksum that is too short to reveal it.
func (r *Review) userKey(a Attempt) string {
	name := accountKey(a.User)
	if !r.accountExists[name] {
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

// beginHour reports how many logins the last hour omitted, and resets the hourly limits.
func (r *Review) beginHour() {
	h := &r.History
	if h.Omitted > 0 {
		summary := fmt.Sprintf("further logins in one hour, which are not listed: %d", h.Omitted)
		r.Events = append(r.Events, &fleetv1.Event{Kind: fleet.LoginOmitted, Count: h.Omitted, Summary: summary})
	}
	h.HourStart = r.now
	h.Omitted = 0
	clear(h.EventCounts)
}

// Add takes the attempt parsed from the log's next message.
func (r *Review) Add(a Attempt) {
	a.User = copyName(a.User)
	a.Method = copyName(a.Method)
	if a.Time.After(r.now) || a.Time.Unix() < 0 { // JSON cannot hold every time
		a.Time = r.now
	}
	r.History.merger.Add(a, r.addMerged)
}

// Learn takes an attempt from before warren first read its log. It only marks the attempt's network
// as familiar.
func (r *Review) Learn(a Attempt) {
	learning := Review{History: r.History, Learning: true, now: r.now, isAdmin: r.isAdmin}
	learning.History.merger = Merger{}
	learning.Add(a)
}

// IsWaiting reports whether a failure is still waiting for further messages about it. In that case
// the caller should read the log again soon, even if it has not changed.
func (r *Review) IsWaiting() bool { return len(r.History.merger.queue) > 0 }

func (r *Review) addMerged(a Attempt) {
	switch {
	case !a.Failed:
		r.addLogin(a)
	case !r.Learning:
		r.addFailure(a)
	}
}

// copyName returns a short, printable copy of a name. Copying lets the log line be garbage
// collected.
func copyName(name string) string {
	return strings.Clone(safetext.Line(strings.ToValidUTF8(name[:min(len(name), maxNameBytes)], "?")))
}

func (r *Review) addFailure(a Attempt) {
	h := &r.History
	h.extendStreak(originKey(a), a)
	h.extendStreak(r.userKey(a), a)

	// Keep only the name of an existing account, since other text may be a password. The domain
	// before a backslash cannot be checked, so it is dropped too.
	a.User = a.User[strings.LastIndex(a.User, `\`)+1:]
	if !r.accountExists[accountKey(a.User)] {
		a.User = ""
	}

	h.Failures = failureSummary{h.Failures.Count + 1, a.User, a.Origin, a.Method}
}

// addLogin remembers the network of a successful login, and reports the login. It is suspicious if
// an admin logs in from a new network, or if it follows many failures.
func (r *Review) addLogin(a Attempt) {
	h := &r.History
	isAdmin := a.Admin || r.isAdmin[accountKey(a.User)]
	network := networkOf(a.Origin)
	key := accountKey(a.User) + " " + network.String()
	_, isFamiliar := h.Networks[key]
	// A routine login, such as one to a file share, makes its network familiar only if the user is
	// an admin.
	if network.IsValid() && (isAdmin || !a.Routine) {
		h.rememberNetwork(key, a.Time)
	}

	if r.Learning {
		return
	}

	e := &fleetv1.Event{Kind: fleet.LoginSucceeded, Subject: a.User, Origin: addressText(a.Origin), Method: a.Method}
	e.Summary = a.User + " logged in" + describeOrigin(a.Origin, a.Method)
	if isAdmin && network.IsValid() && !isFamiliar {
		e.Kind = fleet.LoginNewNetwork
		e.Summary += ", for the first time from that network"
		r.addIncident(series.LoginNewNetwork, a.User+"@"+network.String())
	}
	if failureCount := r.failuresBefore(a, isFamiliar); failureCount >= suspiciousStreak {
		e.Kind = fleet.LoginAfterFailures
		e.Count = failureCount
		e.Summary += fmt.Sprintf(", after %d failures", failureCount)
		r.addIncident(series.LoginAfterFailures, strings.TrimSuffix(a.User+"@"+e.GetOrigin(), "@"))
		delete(h.Streaks, originKey(a))
		delete(h.Streaks, r.userKey(a))
	}

	// A routine login gets an event only if it is suspicious.
	if e.GetKind() != fleet.LoginSucceeded || !a.Routine {
		r.addLoginEvent(e)
	}
}

// failuresBefore returns the length of the failure streak that precedes a login. Failures from the
// login's origin always count. Failures for its account from other origins count only if the login
// could be a guessed password: it uses no key, and comes from an unfamiliar network. Otherwise the
// constant guessing of root's password from the internet would make every login of root suspicious.
func (r *Review) failuresBefore(a Attempt, isFamiliar bool) uint32 {
	failed := r.History.streakAt(originKey(a), a.Time).Count
	if a.Method == "ssh publickey" || isFamiliar {
		return failed
	}
	return max(failed, r.History.streakAt(r.userKey(a), a.Time).Count)
}

func (r *Review) addIncident(metric, login string) {
	r.Incidents = append(r.Incidents, fleet.Sample{Name: metric, LabelValue: login, Value: 1})
	r.Incidents = r.Incidents[max(0, len(r.Incidents)-maxRemembered):]
}

// addLoginEvent adds e unless this hour's limits are used up. Identical events have a low limit of
// their own, so that a script which logs in all day cannot crowd out other logins.
func (r *Review) addLoginEvent(e *fleetv1.Event) {
	h := &r.History
	maxSummaries := maxDistinct
	if e.GetKind() != fleet.LoginSucceeded {
		maxSummaries += maxSuspicious
	}

	repeats := h.EventCounts[e.GetSummary()]
	// Omit the event if its summary has been repeated too often, or if it is new and there are
	// already too many different ones.
	if repeats >= maxRepeated || repeats == 0 && len(h.EventCounts) >= maxSummaries {
		h.Omitted++
		return
	}
	h.EventCounts[e.GetSummary()]++
	r.Events = append(r.Events, e)
}

// Finish ends the review. If a report of the failures is due, it adds that event.
func (r *Review) Finish() {
	r.History.merger.Flush(r.now, r.addMerged)
	// Failures from before the first reading must not be reported by a later review.
	if r.Learning {
		r.History.merger.queue = nil
	}

	f := r.History.Failures
	if f.Count == 0 || r.now.Sub(r.History.FailuresReportedAt).Abs() < failureEventInterval {
		return
	}

	last := "as " + cmp.Or(f.User, "an unknown user") + describeOrigin(f.Origin, f.Method)
	summary := fmt.Sprintf("%d logins failed, the last %s", f.Count, last)
	if f.Count == 1 {
		summary = "a login failed " + last
	}
	r.Events = append(r.Events, &fleetv1.Event{
		Kind: fleet.LoginFailed, Subject: f.User, Origin: addressText(f.Origin), Method: f.Method, Count: f.Count, Summary: summary,
	})
	r.History.Failures = failureSummary{}
	r.History.FailuresReportedAt = r.now
}

func addressText(origin netip.Addr) string {
	if !origin.IsValid() {
		return ""
	}
	return origin.String()
}

// describeOrigin returns the end of a summary, such as " from 192.0.2.1 (ssh password)".
func describeOrigin(origin netip.Addr, method string) string {
	if !origin.IsValid() {
		return " (" + method + ")"
	}
	return fmt.Sprintf(" from %s (%s)", origin, method)
}
