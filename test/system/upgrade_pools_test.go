//go:build linux

package system

import (
	"testing"

	"warren/internal/waittest"
)

// A large mesh is upgraded one machine at a time. Older members keep gossiping with all their
// peers, and at every step each laptop knows who is up.
func TestUpgradeIntoPools(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, format7)
	u.hq = u.found()
	u.anna = u.join(u.hq, "anna", "--role", "technician", "--admin")
	ben := u.join(u.hq, "ben", "--role", "technician", "--admin")
	u.enlarge(u.hq)
	u.devices = []*daemon{u.join(u.hq, "one"), u.join(u.hq, "two"), u.join(u.hq, "three")}
	one := u.devices[0]
	two := u.devices[1]
	three := u.devices[2]
	allKnow := func(d *daemon, state string) {
		t.Helper()
		for _, o := range []*daemon{u.anna, ben, u.hq} {
			until(t, timeout, o.name+" finds "+d.name+" "+state, func() bool { return read[struct{ State string }](o, "device", d.name).State == state })
		}
	}
	for _, o := range []*daemon{one, u.hq, u.anna, two} {
		u.to(o)
		for _, d := range u.devices {
			allKnow(d, "online")
		}
		u.opensShells()
	}
	// Both ends forget the tunnel of her shells. An end that kept it could shake hands again.
	u.anna.stop()
	two.stop()
	two.up()
	u.anna.up()
	allKnow(two, "online")
	allKnow(three, "online")
	if u.anna.sent("three") == 0 || u.anna.sent("two") > 0 {
		t.Errorf("anna has sent %d bytes to the older machine and %d to the newer", u.anna.sent("three"), u.anna.sent("two"))
	}
	for _, d := range []*daemon{one, three} {
		d.crash()
		allKnow(d, "offline")
		d.up()
		allKnow(d, "online")
	}
	u.hq.crash()
	ben.must("revoke", "anna", "--reason", "test", "--yes")
	for _, d := range u.devices {
		until(t, timeout, d.name+" hears of the revocation from the older laptop", func() bool { return !d.meets("anna") })
	}
}
