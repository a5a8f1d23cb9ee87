package posture

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// MaxListAge is the age from which package lists no longer show that nothing is pending.
const MaxListAge = 7 * day

// OldLists says why package lists are not fresh. It is empty if they are, or have no date.
func OldLists(u *fleetv1.Updates, now time.Time) string {
	switch age := now.Sub(time.UnixMilli(u.GetListsTime())); {
	case u.GetListsTime() == 0:
	case age < -day:
		return "the package lists are dated in the future"
	case age > MaxListAge && u.GetStalestSource() != "":
		return fmt.Sprintf("the package list of %s is %s old", u.GetStalestSource(), days(age))
	case age > MaxListAge:
		return fmt.Sprintf("the package lists are %s old", days(age))
	}
	return ""
}

// SecurityDoubt says why more security updates may be waiting than u counts. It is empty
// where there is no reason to think so.
func SecurityDoubt(u *fleetv1.Updates, now time.Time) string {
	if old := OldLists(u, now); old != "" || !u.GetSecurityUnknown() {
		return old
	}
	// An inventory that an earlier release has stored has no reason.
	if u.GetPending() == 0 {
		return cmp.Or(u.GetSecurityReason(), "warren on the machine or on the controllers is too old to say whether security updates are pending")
	}
	return cmp.Or(u.GetSecurityReason(), count(u.GetPending(), "update")+" pending, and the package manager does not say which are for security")
}

// MaxHeldNamed is how many packages HeldBack names.
const MaxHeldNamed = 5

// HeldBack names the packages whose security updates are held back. It is empty if there
// are none. It gives no count, since a summary has only the first names.
func HeldBack(names []string) string {
	if len(names) > MaxHeldNamed {
		return strings.Join(names[:MaxHeldNamed], ", ") + " and more"
	}
	return strings.Join(names, ", ")
}

func securityUpdates(m machine) verdict {
	u := m.GetUpdates()
	held := HeldBack(u.GetHeldSecurity())
	switch doubt := SecurityDoubt(u, m.now); {
	case u == nil:
		return verdict{}
	case held != "":
		v := found(fail, "security updates are held back for %s", held)
		if u.GetSecurity() > 0 {
			v = found(fail, "%s pending, and others are held back for %s", count(u.GetSecurity(), "security update"), held)
		}
		v.byHand = "release the held packages, then run warren patches apply --security"
		return v
	case u.GetSecurity() > 0:
		return found(fail, "%s pending", count(u.GetSecurity(), "security update"))
	case windows(m.Inventory) && m.age(u.GetListsTime()) > MaxListAge:
		return found(unknown, "Windows Update is not known to have checked within %s", days(MaxListAge))
	case doubt != "":
		return found(unknown, "%s", doubt)
	case u.GetListsTime() == 0:
		return found(unknown, "the age of the package lists is unknown")
	}
	return found(pass, "no security update is pending")
}
