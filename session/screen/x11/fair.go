//go:build linux

package x11

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Any user can create display sockets, and start programs that name authority files. The search for
// displays limits how many it considers, so the limit is shared fairly: no user can crowd out
// another user's display.

// unknownUser is the user ID for an owner that cannot be determined.
const unknownUser = ^uint32(0)

// truncateFairly cuts a list to limit items. Every user's first item is kept before any user's
// second, and so on.
func truncateFairly[T any](all []T, owner func(T) uint32, limit int) []T {
	if len(all) <= limit {
		return all
	}

	type ranked struct {
		item T
		rank int
	}
	seen := map[uint32]int{}
	order := make([]ranked, 0, len(all))
	for _, item := range all {
		u := owner(item)
		order = append(order, ranked{item, seen[u]})
		seen[u]++
	}
	slices.SortStableFunc(order, func(a, b ranked) int { return cmp.Compare(a.rank, b.rank) })

	out := make([]T, 0, limit)
	for _, r := range order[:limit] {
		out = append(out, r.item)
	}
	return out
}

// parseRealUID returns the real user ID from the content of /proc/PID/status, so that a setuid
// process counts for the user who started it.
func parseRealUID(status []byte) uint32 {
	for line := range strings.Lines(string(status)) {
		rest, hasPrefix := strings.CutPrefix(line, "Uid:")
		if fields := strings.Fields(rest); hasPrefix && len(fields) > 0 {
			if uid, err := strconv.ParseUint(fields[0], 10, 32); err == nil {
				return uint32(uid)
			}
		}
	}
	return unknownUser
}

// fileOwner returns the user ID that owns a file, or unknownUser.
func fileOwner(path string) uint32 {
	var i unix.Stat_t
	if unix.Lstat(path, &i) != nil {
		return unknownUser
	}
	return i.Uid
}

// listSocketNumbers returns the numbers of the displays with a socket in folder, lowest first.
func listSocketNumbers(folder string) (out []int) {
	f, err := os.Open(folder)
	if err != nil {
		return nil
	}
	defer f.Close()

	names, _ := f.Readdirnames(maxNames)
	for _, name := range names {
		rest, hasPrefix := strings.CutPrefix(filepath.Base(name), "X")
		if n, ok := parseDisplayNumber(rest); hasPrefix && ok {
			out = append(out, n)
		}
	}

	slices.Sort(out)
	return out
}
