//go:build linux

package system

import (
	"slices"
	"testing"

	"warren/internal/testing/waittest"
	"warren/node/host"
)

// A stopped node stands for the reboot. test/vm/reboot.sh has real ones.
func TestAnAnnouncedRebootRaisesNoMachineDown(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	for _, size := range []string{"small", "large"} {
		t.Run(size, func(t *testing.T) {
			t.Parallel()
			m := newMesh(t)
			hq := m.found()
			if size == "large" {
				m.enlarge(hq)
			}
			web := m.join(hq, "web")
			db := m.join(hq, "db")
			m.join(hq, "till") // or the controller would take itself for cut off
			hq.sees("warren_up == 1", "db", "hq", "till", "web")

			stopAfter := func(o *daemon, announce func(host.Activity)) {
				o.stop()
				hq.finds(o.name, "offline", false)
				o.runInProcess(func(h host.Host) {
					hq.finds(o.name, "online", false)
					o.finds("hq", "online", false)
					announce(h.Activity)
				})
			}
			expectDown := func(names ...string) {
				hq.sees("warren_up == 0", "db", "web")
				waittest.Until(t, "the right machines are down", func() bool { return slices.Equal(hq.down(), names) })
			}
			stopAfter(web, func(a host.Activity) { a.AnnounceReboot() })
			stopAfter(db, func(a host.Activity) {
				withdraw := a.AnnounceReboot()
				withdraw()
			})
			expectDown("db")

			// The controller remembers the announcement through its own restart.
			hq.stop()
			hq.up()
			expectDown("db")

			web.up()
			hq.finds("web", "online", false)
			web.stop()
			expectDown("db", "web")
		})
	}
}
