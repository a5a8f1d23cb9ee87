package enrol

import (
	"cmp"
	"crypto/ed25519"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/trust"
)

// Admit approves a claim, which is a machine's request to join with an invite. It returns signed
// entries that continue log: the machine's record and, depending on the invite's role, a
// technician's or a controller's record.
func Admit(log *trust.Log, inv invite.Invite, claim invite.Claim, approver ed25519.PrivateKey, now time.Time) ([]*warrenv1.Statement, error) {
	return Terms{}.Admit(log, inv, claim, approver, now)
}

// Terms are what an approver decides beyond the invite.
type Terms struct {
	// Lifetime is the time after which the records end, and cannot be renewed. 0 sets no such limit.
	Lifetime time.Duration
	// Replaces is the name of a revoked technician, which the new technician gets. If it is empty,
	// they get a name that nobody has had.
	Replaces string
}

// Admit approves a claim on these terms.
func (t Terms) Admit(log *trust.Log, inv invite.Invite, claim invite.Claim, approver ed25519.PrivateKey, now time.Time) ([]*warrenv1.Statement, error) {
	var end int64
	if t.Lifetime > 0 {
		end = now.Add(t.Lifetime).Round(time.Second).Unix()
	}

	var entries []*warrenv1.Statement
	for _, body := range recordsFor(inv, claim, now) {
		switch record := body.(type) {
		case *warrenv1.DeviceRecord:
			ipv4, err := log.FreeIPv4(claim.Node)
			if err != nil {
				return nil, err
			}
			record.Ipv4 = ipv4.AsSlice()
			if end != 0 {
				record.NotAfter = end
				record.Final = true // not renewable
			}
		case *warrenv1.TechnicianRecord: // one person may work from several machines
			record.Name = cmp.Or(t.Replaces, log.FreeTechnicianName(claim.Person()))
			record.NotAfter = end
		}

		// A draft entry also confirms the log's pending revocations. A customer's manager, who
		// holds mandates instead of being an admin, may not do that.
		draft := log.Draft(now, body)
		signer, _ := approver.Public().(ed25519.PublicKey)
		if isManager := len(log.Mandates(signer)) > 0; isManager {
			draft.Revocations = nil
		}
		entry, err := trust.SignEntry(draft, approver)
		if err != nil {
			return nil, err
		}
		if log, err = log.Append(entry); err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// recordsFor returns the unsigned records that admit a claim.
func recordsFor(inv invite.Invite, claim invite.Claim, now time.Time) []any {
	device := &warrenv1.DeviceRecord{
		Key: claim.NodeKey, Name: claim.Name, Roles: []string{inv.Role}, Tags: slices.Clone(inv.Tags),
		Site: inv.Site, Customer: inv.Customer, Ownership: inv.Ownership, Support: inv.Support,
		NotBefore: now.Unix(), Invite: inv.ID[:],
	}
	if validity := trust.Lifetime(device.GetRoles(), inv.Ownership); validity != 0 {
		device.NotAfter = now.Add(validity).Unix()
	}
	if inv.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
		device.Owner = claim.Facts["user"] // as the privately owned machine has reported it
	}

	bodies := []any{device}
	switch inv.Role {
	case invite.RoleTechnician:
		bodies = append(bodies, &warrenv1.TechnicianRecord{
			Key: claim.Technician, Admin: inv.Admin, ServiceAccount: inv.ServiceAccount, Node: claim.Node[:],
			NotBefore: now.Unix(), Invite: inv.ID[:],
		})
	case invite.RoleController:
		bodies = append(bodies, &warrenv1.ControllerRecord{Key: claim.NodeKey})
	}
	return bodies
}
