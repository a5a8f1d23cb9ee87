package records

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/view"
)

// The policy selects machines by name, tag, site and customer, so editing a machine's record can
// change who may access what. This file computes that effect, which the user sees before signing.
// A policy.Change is one difference in access: everybody in Who gains or loses, on every machine in
// On, either some verbs (kinds of session) or some IP ports.

// effectOf previews edits of members' records: which fields differ in after, and which access is
// gained or lost among the members that the user may see.
func (m *Machines) effectOf(snapshot view.Now, after *trust.Log, visible policy.Visibility, edits []*warrenv1.MemberChange) *warrenv1.RecordEffect {
	out := &warrenv1.RecordEffect{}
	for _, edit := range edits {
		id := identity.NodeID(edit.GetNode())
		old, _ := snapshot.Log.Device(id)
		updated, _ := after.Device(id)
		if fields := changedFields(old, updated); len(fields) > 0 {
			out.Records = append(out.Records, &warrenv1.RecordChange{Id: id.String(), Name: old.Name, Fields: fields})
		}
	}
	slices.SortFunc(out.Records, func(a, b *warrenv1.RecordChange) int { return strings.Compare(a.GetName(), b.GetName()) })

	at := time.Now()
	membersBefore, _ := policy.Members(view.ShownTo(snapshot.Log, visible), at)
	membersAfter, _ := policy.Members(view.ShownTo(after, visible), at)
	diff := policy.CompareMembers(snapshot.Policy, membersBefore, membersAfter)
	out.Allowed = ChangesOf(diff.Allowed)
	out.Denied = ChangesOf(diff.Denied)
	out.Devices = uint32(len(membersBefore.Devices))
	const gained, lost = false, true
	out.Access = append(AccessOf(diff.Allowed, gained), AccessOf(diff.Denied, lost)...)
	for _, d := range membersAfter.Devices {
		if old, _ := snapshot.Log.Device(d.ID); old.Name != d.Name {
			out.Keys = append(out.Keys, HandedKeysOf(snapshot.Policy.KeysReachedOn(d, membersAfter))...)
		}
	}
	return out
}

// HandedKeysOf converts access to the keys of others for the API.
func HandedKeysOf(list []policy.KeyAccess) (out []*warrenv1.HandedKeys) {
	for _, a := range list {
		out = append(out, &warrenv1.HandedKeys{
			Who: a.Who, Machine: a.Machine.Name, Holders: a.Keys.Technicians, Controller: a.Keys.Controller, Text: a.Warning(),
		})
	}
	return out
}

// changedFields returns the fields in which two versions of a record differ.
func changedFields(old, updated trust.Device) []*warrenv1.FieldChange {
	var out []*warrenv1.FieldChange
	role := func(d trust.Device) string {
		if d.IsGateway() && d.Role() != trust.RoleGateway {
			return d.Role() + "," + trust.RoleGateway
		}
		return d.Role()
	}

	for _, f := range [][3]string{
		{"name", old.Name, updated.Name},
		{"tags", strings.Join(old.Tags, ","), strings.Join(updated.Tags, ",")},
		{"site", old.Site, updated.Site},
		{"customer", old.Customer, updated.Customer},
		{"owner", old.Owner, updated.Owner},
		{"role", role(old), role(updated)},
		{"routes", strings.Join(directory.RouteTexts(old), ","), strings.Join(directory.RouteTexts(updated), ",")},
	} {
		if f[1] != f[2] {
			out = append(out, &warrenv1.FieldChange{Field: f[0], Before: f[1], After: f[2]})
		}
	}
	return out
}

// effectDigest returns a hash of an effect, to ensure that the signed change matches the preview.
func effectDigest(e *warrenv1.RecordEffect) string {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(e)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:16])
}

// AccessOf counts, for each subject and right, the machines on which the right is gained or lost.
func AccessOf(changes []policy.Change, lost bool) []*warrenv1.AccessChange {
	var out []*warrenv1.AccessChange
	type access struct {
		who, right string
		period     policy.Period
	}
	machines := map[access]map[string]bool{}
	byAccess := map[access]*warrenv1.AccessChange{}

	for _, c := range changes {
		rights := c.Verbs
		isPackets := false
		if len(c.IP) > 0 {
			rights = nil
			isPackets = true
			for _, p := range c.IP {
				rights = append(rights, p.String())
			}
		}

		for _, who := range c.Who {
			for _, right := range rights {
				key := access{who, right, c.Period}
				if byAccess[key] == nil {
					byAccess[key] = &warrenv1.AccessChange{Who: who, Right: right, Ip: isPackets, Lost: lost}
					machines[key] = map[string]bool{}
					out = append(out, byAccess[key])
				}
				for _, d := range c.On {
					if !isPackets || d != who { // packets from a machine to itself do not count
						machines[key][d] = true
					}
				}
			}
		}
	}

	for key, a := range byAccess {
		a.Machines = uint32(len(machines[key]))
		a.Text = strings.TrimSpace(accessText(a) + " " + key.period.String())
	}
	return out
}

// accessText describes a change of access in a sentence.
func accessText(a *warrenv1.AccessChange) string {
	action := "use " + a.GetRight() + " on"
	machines := "machines"
	access, ofRegister := strings.CutPrefix(a.GetRight(), "register:")
	switch {
	case ofRegister: // rights to the component register are given per customer
		action = access + " the register of"
		machines = "customers"
	case a.GetIp():
		action = "send " + a.GetRight() + " to"
	case a.GetRight() == string(policy.Shell):
		action = "open shells on"
	case a.GetRight() == string(policy.View):
		action = "view the screens of"
	case a.GetRight() == string(policy.Control):
		action = "control the screens of"
	case a.GetRight() == string(policy.Ping):
		action = "ping"
	}

	if a.GetMachines() == 1 {
		machines = strings.TrimSuffix(machines, "s")
	}
	if a.GetLost() {
		return fmt.Sprintf("%s may no longer %s %d %s", a.GetWho(), action, a.GetMachines(), machines)
	}
	return fmt.Sprintf("%s may now %s %d more %s", a.GetWho(), action, a.GetMachines(), machines)
}

// ChangesOf converts newly allowed or denied rights to their API messages.
func ChangesOf(list []policy.Change) []*warrenv1.RightChange {
	var out []*warrenv1.RightChange
	for _, c := range list {
		change := &warrenv1.RightChange{Who: c.Who, On: c.On, Users: c.Users, Except: c.Except, Later: c.Later}
		change.From = max(0, c.Period.From.UnixMilli()) // 0 if the period has no beginning
		change.Until = max(0, c.Period.Until.UnixMilli())
		for _, v := range c.Verbs {
			change.Verbs = append(change.Verbs, string(v))
		}
		for _, p := range c.IP {
			change.Ip = append(change.Ip, p.String())
		}
		out = append(out, change)
	}
	return out
}
