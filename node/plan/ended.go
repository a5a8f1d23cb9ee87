package plan

import (
	"slices"

	"warren/consensus/policy"
)

// dropEnded leaves out of the plan the machines whose fixed-term membership has ended by a
// controller's clock: View.Vouched is the latest time that a controller has signed. b.dir already
// lacks the machines that have ended by the local clock. A slow local clock thus extends nobody's
// membership, and a controller that lies about the time can only end one early.
func (b *builder) dropEnded() {
	localClockIsBehind := b.view.Vouched.After(b.view.Now)
	mayHaveFixedTerms := b.view.Log.HasNewerRecords()
	if !localClockIsBehind || !mayHaveFixedTerms {
		return
	}

	b.dir.Devices = slices.DeleteFunc(b.dir.Devices, func(m policy.Device) bool {
		d, _ := b.view.Log.Device(m.ID)
		return d.Ended(b.view.Vouched)
	})
}
