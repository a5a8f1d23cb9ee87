package store

import (
	"encoding/hex"

	"warren/feature/register/book"
	"warren/mesh/identity"
)

// Joined implements book.Joins with the trust log.
func (r *Register) Joined(invite, customer string) book.Join {
	log := r.Host.Machine.Trust()
	id, _ := hex.DecodeString(invite) // a text that is no invite's ID matches no machine
	for _, member := range log.InviteUses(id) {
		if device, ok := log.Device(member); ok && identity.CustomerCode(device.Customer) == customer {
			return book.Join{Device: device.ID.String(), Time: device.NotBefore, Sequence: device.Sequence}
		}
	}
	return book.Join{}
}
