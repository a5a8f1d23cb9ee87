package inventory

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestPrivateMachineSendsExactlyTheGoldenFields(t *testing.T) {
	f := newFakeMachine(t)
	uid := cmp.Or(os.Geteuid(), 65534)
	f.write("/etc/passwd", fmt.Sprintf("ann:x:%d:%[1]d::/home/ann:/bin/sh\n", uid))
	f.write("/proc/self/mountinfo", "1 0 253:1 / / rw - ext4 /dev/mapper/vg-root rw\n")
	f.write("/sys/dev/block/253:1/slaves/dm-0/dm/uuid", "CRYPT-LUKS2-1234")
	f.write("/usr/bin/gnome-shell", "")
	f.command = func(ctx context.Context, _ string, _ ...string) *exec.Cmd { // a fake gsettings
		return newCommand(ctx, "sh", "-c", fmt.Sprintf(`[ "$(id -u) $HOME" = "%d /home/ann" ] && echo true`, uid))
	}
	f.cfg.Private = true
	f.cfg.OwnerUID = uid
	f.cfg.Sharing = func() fleetv1.Sharing { return fleetv1.Sharing_SHARING_ON }
	f.boot()
	log := f.c.Share(t.Context())

	text, err := os.ReadFile("testdata/private.golden.json")
	check(t, err)
	want := &fleetv1.Inventory{}
	check(t, protojson.Unmarshal(text, want))
	equal(t, f.inventory(), want)
	equal(t, log[0].GetInventory(), want)

	f.write("/sys/dev/block/253:1/slaves/sdb1/size", "1")
	equal(t, f.c.Preview(t.Context()).DiskEncrypted, new(false))
}

func TestPrivateMachineSendsNothingUntilItsOwnerAgrees(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeMachine(t)
		runFor := func(answer fleetv1.Sharing) {
			f.cfg.Private, f.cfg.Sharing = true, func() fleetv1.Sharing { return answer }
			f.boot()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
			defer cancel()
			check(t, f.c.Run(ctx))
			equal(t, f.c.Samples(), nil)
		}
		runFor(fleetv1.Sharing_SHARING_NOT_ASKED)
		equal(t, len(f.outbox.lanes), 0)

		runFor(fleetv1.Sharing_SHARING_ON)
		first := f.inventory()
		equal(t, first.GetOs().GetVersion(), "12.5")

		f.write("/etc/debian_version", "12.6")
		runFor(fleetv1.Sharing_SHARING_OFF)
		off := &fleetv1.Inventory{Sharing: fleetv1.Sharing_SHARING_OFF}
		equal(t, f.inventory(), off)
		equal(t, []int{len(f.outbox.lanes), len(f.outbox.lane(fleet.Inventory))}, []int{1, 2})
		equal(t, f.c.Share(t.Context()), []*fleetv1.SentInventory{
			{Time: f.now.Add(4 * time.Hour).UnixMilli(), Inventory: off}, {Time: f.now.Add(2 * time.Hour).UnixMilli(), Inventory: first},
		})
	})
}
