package plan

import (
	"slices"

	"warren/consensus/policy"
)

// dropEnded removes from the plan's directory the machines whose final (non-renewable) record has
// ended according to Vouched, the latest time that a controller has signed. A slow local clock thus
// extends nobody's membership, and a controller that lies about the time can only end one early.
func (b *builder) dropEnded() {
	if !b.view.Vouched.After(b.view.Now) || !b.view.Log.HasNewerRecords() {
		return
	}

	b.dir.Devices = slices.DeleteFunc(b.dir.Devices, func(m policy.Device) bool {
		d, _ := b.view.Log.Device(m.ID)
		return d.Ended(b.view.Vouched)
	})
}
