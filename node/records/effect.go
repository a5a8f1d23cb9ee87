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

// effectOf says what changes would do, in records and in what is allowed among the visible members.
func (m *Machines) effectOf(now view.Now, after *trust.Log, visible policy.Visibility, changes []*warrenv1.MemberChange) *warrenv1.RecordEffect {
	out := &warrenv1.RecordEffect{}
	for _, change := range changes {
		id := identity.NodeID(change.GetNode())
		was, _ := now.Log.Device(id)
		is, _ := after.Device(id)
		if fields := fieldsOf(was, is); len(fields) > 0 {
			out.Records = append(out.Records, &warrenv1.RecordChange{Id: id.String(), Name: was.Name, Fields: fields})
		}
	}
	slices.SortFunc(out.Records, func(a, b *warrenv1.RecordChange) int { return strings.Compare(a.GetName(), b.GetName()) })
	at := time.Now()
	before, _ := policy.Members(view.ShownTo(now.Log, visible), at)
	then, _ := policy.Members(view.ShownTo(after, visible), at)
	diff := policy.CompareMembers(now.Policy, before, then)
	out.Allowed, out.Denied = ChangesOf(diff.Allowed), ChangesOf(diff.Denied)
	out.Devices = uint32(len(before.Devices))
	out.Access = append(AccessOf(diff.Allowed, false), AccessOf(diff.Denied, true)...)
	for _, name := range m.Editor.View.Behind() {
		if slices.ContainsFunc(diff.Denied, func(c policy.Change) bool { return slices.Contains(c.On, name) }) {
			out.Behind = append(out.Behind, name)
		}
	}
	return out
}

// fieldsOf are the fields in which two states of a record differ.
func fieldsOf(was, is trust.Device) []*warrenv1.FieldChange {
	var out []*warrenv1.FieldChange
	role := func(d trust.Device) string {
		if d.IsGateway() && d.Role() != trust.RoleGateway {
			return d.Role() + "," + trust.RoleGateway
		}
		return d.Role()
	}
	for _, f := range [][3]string{
		{"name", was.Name, is.Name},
		{"tags", strings.Join(was.Tags, ","), strings.Join(is.Tags, ",")},
		{"site", was.Site, is.Site},
		{"customer", was.Customer, is.Customer},
		{"owner", was.Owner, is.Owner},
		{"role", role(was), role(is)},
		{"routes", strings.Join(directory.RouteTexts(was), ","), strings.Join(directory.RouteTexts(is), ",")},
	} {
		if f[1] != f[2] {
			out = append(out, &warrenv1.FieldChange{Field: f[0], Before: f[1], After: f[2]})
		}
	}
	return out
}

// shownEffect names an effect, so that what is signed is what was shown.
func shownEffect(e *warrenv1.RecordEffect) string {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(e)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:16])
}

// AccessOf counts, for each who and right, on how many machines it changes.
func AccessOf(changes []policy.Change, lost bool) []*warrenv1.AccessChange {
	var out []*warrenv1.AccessChange
	type access struct {
		who, right string
		period     policy.Period
	}
	on := map[access]map[string]bool{}
	at := map[access]*warrenv1.AccessChange{}
	for _, c := range changes {
		rights := c.Verbs
		ip := false
		if len(c.IP) > 0 {
			rights = nil
			ip = true
			for _, p := range c.IP {
				rights = append(rights, p.String())
			}
		}
		for _, who := range c.Who {
			for _, right := range rights {
				key := access{who, right, c.Period}
				if at[key] == nil {
					at[key], on[key] = &warrenv1.AccessChange{Who: who, Right: right, Ip: ip, Lost: lost}, map[string]bool{}
					out = append(out, at[key])
				}
				for _, d := range c.On {
					if !ip || d != who {
						on[key][d] = true
					}
				}
			}
		}
	}
	for key, a := range at {
		a.Machines = uint32(len(on[key]))
		a.Text = strings.TrimSpace(accessText(a) + " " + key.period.String())
	}
	return out
}

// accessText says it in a sentence.
func accessText(a *warrenv1.AccessChange) string {
	does := "use " + a.GetRight() + " on"
	machines := "machines"
	access, ofRegister := strings.CutPrefix(a.GetRight(), "register:")
	switch {
	case ofRegister:
		does = access + " the register of"
		machines = "customers"
	case a.GetIp():
		does = "send " + a.GetRight() + " to"
	case a.GetRight() == string(policy.Shell):
		does = "open shells on"
	case a.GetRight() == string(policy.View):
		does = "view the screens of"
	case a.GetRight() == string(policy.Control):
		does = "control the screens of"
	case a.GetRight() == string(policy.Ping):
		does = "ping"
	}
	if a.GetMachines() == 1 {
		machines = strings.TrimSuffix(machines, "s")
	}
	if a.GetLost() {
		return fmt.Sprintf("%s may no longer %s %d %s", a.GetWho(), does, a.GetMachines(), machines)
	}
	return fmt.Sprintf("%s may now %s %d more %s", a.GetWho(), does, a.GetMachines(), machines)
}

// ChangesOf is what a policy allows or denies anew, as the API has it.
func ChangesOf(list []policy.Change) []*warrenv1.RightChange {
	var out []*warrenv1.RightChange
	for _, c := range list {
		change := &warrenv1.RightChange{Who: c.Who, On: c.On, Users: c.Users, Except: c.Except, Later: c.Later}
		change.From, change.Until = max(0, c.Period.From.UnixMilli()), max(0, c.Period.Until.UnixMilli())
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
