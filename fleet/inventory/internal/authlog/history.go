package authlog

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// History is the state that is kept between reviews of a machine's log. The zero value is an empty
// history.
type History struct {
	// Log names the log that was read last, and Cursor is the position reached in it. The caller
	// chooses the format of both.
	Log    string `json:"log,omitempty"`
	Cursor string `json:"cursor,omitempty"`
	// SSHCursor is the caller's position in sshd's log, on systems where sshd has a log of its own.
	SSHCursor string `json:"ssh_cursor,omitempty"`
	// Networks maps a user and a network, as in "ann 192.0.2.0/24", to the time of the last login.
	Networks map[string]time.Time `json:"networks,omitempty"`
	// Streaks has the current failure streaks. Its keys come from originKey and userKey.
	Streaks map[string]streak `json:"streaks,omitempty"`

	// Failures sums up the failures that no event has reported yet. FailuresReportedAt is the time
	// of the last event that reported failures.
	Failures           failureSummary `json:"failures,omitzero"`
	FailuresReportedAt time.Time      `json:"failures_told,omitzero"`
	// HourStart is when the current hour of rate limiting began. EventCounts maps the summary of a
	// login event to the number of such events in this hour. Omitted counts this hour's logins that
	// got no event.
	HourStart   time.Time      `json:"hour,omitzero"`
	EventCounts map[string]int `json:"told,omitempty"`
	Omitted     uint32         `json:"omitted,omitempty"`

	// merger is not saved, because it holds the user names as people typed them.
	merger Merger
}

// streak counts consecutive failures that are less than maxStreakGap apart.
type streak struct {
	Count uint32    `json:"count"`
	Last  time.Time `json:"last"`
}

// failureSummary counts failures, and has the user, origin and method of the last one.
type failureSummary struct {
	Count  uint32     `json:"count"`
	User   string     `json:"user,omitempty"`
	Origin netip.Addr `json:"origin,omitzero"`
	Method string     `json:"method"`
}

const (
	maxStreakGap = time.Hour
	// networkMemory is how long a network stays familiar without a login from it.
	networkMemory = 180 * 24 * time.Hour
	// maxRemembered bounds the number of networks, and separately the number of streaks.
	maxRemembered = 1000
)

// cloneAt returns a copy that shares no map with h, without the networks and streaks that have
// expired by now.
func (h History) cloneAt(now time.Time) History {
	h.Networks = cloneMap(h.Networks)
	h.Streaks = cloneMap(h.Streaks)
	h.EventCounts = cloneMap(h.EventCounts)
	h.merger = h.merger.clone()

	maps.DeleteFunc(h.Networks, func(_ string, last time.Time) bool { return now.Sub(last) > networkMemory })
	// The log may be read late, so a streak is kept for a while after it has ended.
	maps.DeleteFunc(h.Streaks, func(_ string, s streak) bool { return now.Sub(s.Last).Abs() > 2*maxStreakGap })
	return h
}

func cloneMap[V any](m map[string]V) map[string]V {
	clone := make(map[string]V, len(m))
	maps.Copy(clone, m)
	return clone
}

// streakAt returns the streak for key, or an empty streak if it had ended by the given time.
func (h *History) streakAt(key string, at time.Time) streak {
	if s := h.Streaks[key]; at.Sub(s.Last) < maxStreakGap {
		return s
	}
	return streak{}
}

func (h *History) extendStreak(key string, a Attempt) {
	if key == "" {
		return
	}
	extended := streak{Count: h.streakAt(key, a.Time).Count + 1, Last: a.Time}
	makeRoom(h.Streaks, func(a, b streak) int { return cmp.Or(cmp.Compare(a.Count, b.Count), a.Last.Compare(b.Last)) })
	h.Streaks[key] = extended
}

func (h *History) rememberNetwork(key string, at time.Time) {
	if at.After(h.Networks[key]) {
		makeRoom(h.Networks, time.Time.Compare)
		h.Networks[key] = at
	}
}

// makeRoom deletes the quarter of a full map that has the smallest values. Deleting so many at once
// means that a flood of attempts seldom causes a sort.
func makeRoom[V any](m map[string]V, compare func(a, b V) int) {
	if len(m) < maxRemembered {
		return
	}
	keys := slices.SortedFunc(maps.Keys(m), func(a, b string) int { return compare(m[a], m[b]) })
	for _, key := range keys[:len(keys)-maxRemembered*3/4] {
		delete(m, key)
	}
}

// networkOf returns the /24 or /48 network of an origin. The result is invalid for a local login.
func networkOf(origin netip.Addr) netip.Prefix {
	if origin.IsLoopback() {
		return netip.Prefix{}
	}
	return prefixOf(origin, 24, 48)
}

func prefixOf(origin netip.Addr, bits4, bits6 int) netip.Prefix {
	bits := bits6
	if origin.Is4() {
		bits = bits4
	}
	prefix, _ := origin.Prefix(bits) // the prefix is invalid if the address is
	return prefix
}

// originKey returns the key in History.Streaks for an attempt's origin, or "" if it has none. An
// IPv6 /64 counts as one origin, since a single host can use all of it.
func originKey(a Attempt) string {
	if !a.Origin.IsValid() {
		return ""
	}
	return "from " + prefixOf(a.Origin, 32, 64).String()
}
