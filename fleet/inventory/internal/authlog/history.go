package authlog

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// History is what is remembered of a machine's log. The zero value has seen nothing.
type History struct {
	// Log names the log that was read last, and Cursor how far. Both are the caller's.
	Log    string `json:"log,omitempty"`
	Cursor string `json:"cursor,omitempty"`
	// SSHCursor is the caller's too, where sshd has a log of its own.
	SSHCursor string `json:"ssh_cursor,omitempty"`
	// Networks has the time of the last login for each user and network, as "ann 192.0.2.0/24".
	Networks map[string]time.Time `json:"networks,omitempty"`
	// Streaks are by originKey and by userKey.
	Streaks map[string]streak `json:"streaks,omitempty"`

	// Failures are those that no event has counted yet, and FailuresTold is when one last did.
	Failures     failures  `json:"failures,omitzero"`
	FailuresTold time.Time `json:"failures_told,omitzero"`
	// Hour is when the present hour began. Told counts its events of logins by their summaries,
	// and Omitted the logins that got none.
	Hour    time.Time      `json:"hour,omitzero"`
	Told    map[string]int `json:"told,omitempty"`
	Omitted uint32         `json:"omitted,omitempty"`

	// merger is not saved, because it has the names that people have typed.
	merger Merger
}

// streak counts failures between which less than streakPause has passed.
type streak struct {
	Count uint32    `json:"count"`
	Last  time.Time `json:"last"`
}

// failures has the user, origin and method of the last of them.
type failures struct {
	Count  uint32     `json:"count"`
	User   string     `json:"user,omitempty"`
	Origin netip.Addr `json:"origin,omitzero"`
	Method string     `json:"method"`
}

const (
	streakPause = time.Hour
	// networkMemory is how long a network stays familiar without a login from it.
	networkMemory = 180 * 24 * time.Hour
	// maxRemembered bounds the networks, and the streaks.
	maxRemembered = 1000
)

// cloneAt returns a copy that shares no map with h, without what has expired by now.
func (h History) cloneAt(now time.Time) History {
	h.Networks = cloneMap(h.Networks)
	h.Streaks = cloneMap(h.Streaks)
	h.Told = cloneMap(h.Told)
	h.merger = h.merger.clone()
	maps.DeleteFunc(h.Networks, func(_ string, last time.Time) bool { return now.Sub(last) > networkMemory })
	// The log may be read late, so streaks are kept for longer than they last.
	maps.DeleteFunc(h.Streaks, func(_ string, s streak) bool { return now.Sub(s.Last).Abs() > 2*streakPause })
	return h
}

func cloneMap[V any](m map[string]V) map[string]V {
	clone := make(map[string]V, len(m))
	maps.Copy(clone, m)
	return clone
}

// streakAt is empty where the streak was over by then.
func (h *History) streakAt(key string, at time.Time) streak {
	if s := h.Streaks[key]; at.Sub(s.Last) < streakPause {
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

// makeRoom drops the least quarter of a full map, so that a flood seldom has to sort it.
func makeRoom[V any](m map[string]V, compare func(a, b V) int) {
	if len(m) < maxRemembered {
		return
	}
	keys := slices.SortedFunc(maps.Keys(m), func(a, b string) int { return compare(m[a], m[b]) })
	for _, key := range keys[:len(keys)-maxRemembered*3/4] {
		delete(m, key)
	}
}

// networkOf is invalid for a login at the machine itself.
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
	prefix, _ := origin.Prefix(bits) // it is invalid if the address is
	return prefix
}

// originKey takes a /64 of IPv6 for one origin, since a single host can use all of it.
func originKey(a Attempt) string {
	if !a.Origin.IsValid() {
		return ""
	}
	return "from " + prefixOf(a.Origin, 32, 64).String()
}
