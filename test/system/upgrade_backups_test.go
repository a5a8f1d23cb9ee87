//go:build unix

package system

import (
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// leapDays is a schedule that does not come during a test.
const leapDays = "0 2 29 2 *"

// addsBackups is refused until all controllers run this build, and says which to upgrade. From
// then on an older member in a plan has never been backed up, until it is upgraded.
func (u *upgrade) addsBackups() {
	u.t.Helper()
	if !u.runs(u.anna) || runtime.GOOS != "linux" {
		return
	}
	kiosk, web := u.devices[0], u.devices[1]
	store := []string{"snapshots", "stores", "add", "main", "--on", kiosk.name, "--dir", filepath.Join(u.dir, "store")}
	switch {
	case slices.ContainsFunc(u.controllers, func(o *daemon) bool { return !u.runs(o) }):
		until(u.t, timeout, "anna is told which controller to upgrade", func() bool {
			r := u.anna.run(store...)
			return r.Code == 6 && strings.Contains(r.Stderr, "try: upgrade hq")
		})
	case !u.runs(web):
		until(u.t, timeout, "the controllers take stores", func() bool { return u.anna.run(store...).Code == 0 })
		u.anna.must("snapshots", "plans", "add", "files", web.name, "--store", "main", "--path", filepath.Join(u.dir, "pass"), "--every", leapDays)
		until(u.t, timeout, "the older member is shown with a reason", func() bool {
			rows := read[[]struct{ Device, State, Reason string }](u.anna, "snapshots")
			return len(rows) == 1 && rows[0].Device == web.name && rows[0].State == "never" && strings.Contains(rows[0].Reason, "older version")
		})
		if r := u.anna.run("snapshots", "take", web.name); r.Code == 0 || !strings.Contains(r.Stderr, "web runs a version of warren without backups") {
			u.t.Errorf("a backup of the older member: %v", r)
		}
		web.must("status")
		u.opensShells()
	default:
		until(u.t, timeout, "the upgraded member is backed up", func() bool { return u.anna.run("snapshots", "take", web.name).Code == 0 })
	}
}
