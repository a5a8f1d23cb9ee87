//go:build unix

package system

import (
	"slices"
	"strings"
)

// savesAlertingSearch wants a plain search to be saved at every step, and its alert to wait for the
// last controller.
func (u *upgrade) savesAlertingSearch() {
	u.t.Helper()
	if !u.runs(u.anna) {
		return
	}

	early := slices.ContainsFunc(u.controllers, func(o *daemon) bool { return !u.runs(o) })
	until(u.t, timeout, "anna saves a search that alerts, or is told which controller to upgrade", func() bool {
		r := u.anna.run("searches", "save", "unmatched", "tag:unmatched", "--alert", "info")
		if early {
			return r.Code == 6 && strings.Contains(r.Stderr, "upgrade hq")
		}
		return r.Code == 0
	})
}
