package store

import (
	"encoding/hex"

	"warren/feature/register/book"
	"warren/mesh/identity"
)

// Joined returns the customer's machine that has joined the mesh with an invite, or the zero Join
// if there is none. invite is the invite's ID in hex. Joined implements book.JoinLookup.
func (r *Register) Joined(invite, customer string) book.Join {
	log := r.Host.Machine.Trust()
	id, _ := hex.DecodeString(invite) // a malformed ID matches no machine
	for _, member := range log.InviteUses(id) {
		if device, ok := log.Device(member); ok && identity.CustomerCode(device.Customer) == customer {
			return book.Join{Device: device.ID.String(), Time: device.NotBefore, Sequence: device.Sequence}
		}
	}
	return book.Join{}
}
