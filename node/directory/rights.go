package directory

import (
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/fault"
)

// CheckPrivate returns an error if d is privately owned and verb, the kind of session, is anything
// but screen sharing, which its user can be asked for. No policy can override this.
func CheckPrivate(d trust.Device, verb string) error {
	if d.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD || policy.Verb(verb).Watches() {
		return nil
	}
	return fault.New(fault.Denied, "%q is a private device: you can only ask its owner to share the screen", d.Name).
		Try("warren desktop %s", d.Name).Because("private").Says(fault.PrivateDevice, d.Name)
}

// deduplicate returns list without repeated elements, in the original order.
func deduplicate(list []string) (out []string) {
	for _, s := range list {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// Places returns the machines on which the policy grants a technician any verb, such as "shell",
// sorted by name. Each comes with the granted verbs, and the OS users that the technician may act
// as.
func (dir *Devices) Places(t trust.Technician) (out []*warrenv1.Place) {
	snapshot := dir.View.Now()
	members, _ := policy.Members(snapshot.Log, time.Now())
	compiled := policy.Compile(snapshot.Policy, members)

	for _, d := range members.Devices {
		place := &warrenv1.Place{Device: d.ID.String(), Name: d.Name}
		for _, grant := range compiled.Sessions(d.ID) {
			if !grant.Technician.Key.Equal(t.Key) {
				continue
			}
			for _, v := range grant.Verbs {
				label := string(v)
				showsScreen := v.Watches()
				if grant.Consent && showsScreen {
					label += " by consent"
				}
				place.Verbs = append(place.Verbs, label)
			}
			place.Users = append(place.Users, grant.Users...)
		}

		if len(place.GetVerbs()) > 0 {
			place.Verbs = deduplicate(place.GetVerbs())
			place.Users = deduplicate(place.GetUsers())
			out = append(out, place)
		}
	}

	slices.SortFunc(out, func(a, b *warrenv1.Place) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out
}
