package posture

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// MaxListAge is the age beyond which package lists are too old to prove that no update is pending.
const MaxListAge = 7 * day

// StaleListsReason returns the reason why the package lists are not fresh. It returns "" if they
// are fresh, or have no date.
func StaleListsReason(u *fleetv1.Updates, now time.Time) string {
	switch age := now.Sub(time.UnixMilli(u.GetListsTime())); {
	case u.GetListsTime() == 0:
	case age < -day:
		return "the package lists are dated in the future"
	case age > MaxListAge && u.GetStalestSource() != "":
		return fmt.Sprintf("the package list of %s is %s old", u.GetStalestSource(), formatDays(age))
	case age > MaxListAge:
		return fmt.Sprintf("the package lists are %s old", formatDays(age))
	}
	return ""
}

// SecurityDoubt returns the reason why more security updates may be pending than u counts, or "" if
// there is no such reason.
func SecurityDoubt(u *fleetv1.Updates, now time.Time) string {
	if stale := StaleListsReason(u, now); stale != "" || !u.GetSecurityUnknown() {
		return stale
	}

	// SecurityReason is empty in an inventory that an earlier release has stored, so fall back to a
	// general reason.
	if u.GetPending() == 0 {
		return cmp.Or(u.GetSecurityReason(), "warren on the machine or on the controllers is too old to say whether security updates are pending")
	}
	return cmp.Or(u.GetSecurityReason(), formatCount(u.GetPending(), "update")+" pending, and the package manager does not say which are for security")
}

// MaxHeldNamed is the maximum number of packages that FormatHeldBack names.
const MaxHeldNamed = 5

// FormatHeldBack returns a list, for a message, of the packages whose security updates are held
// back. It returns "" if there are none. It gives no total, since a summary has only the first few
// names.
func FormatHeldBack(names []string) string {
	if len(names) > MaxHeldNamed {
		return strings.Join(names[:MaxHeldNamed], ", ") + " and more"
	}
	return strings.Join(names, ", ")
}

func checkSecurityUpdates(m machine) verdict {
	u := m.GetUpdates()
	held := FormatHeldBack(u.GetHeldSecurity())

	switch doubt := SecurityDoubt(u, m.now); {
	case u == nil:
		return verdict{}
	case held != "":
		v := verdictf(fail, "security updates are held back for %s", held)
		if u.GetSecurity() > 0 {
			v = verdictf(fail, "%s pending, and others are held back for %s", formatCount(u.GetSecurity(), "security update"), held)
		}
		v.manualFix = "release the held packages, then run warren patches apply --security"
		return v
	case u.GetSecurity() > 0:
		return verdictf(fail, "%s pending", formatCount(u.GetSecurity(), "security update"))
	case isWindows(m.Inventory) && m.ageOf(u.GetListsTime()) > MaxListAge:
		return verdictf(unknown, "Windows Update is not known to have checked within %s", formatDays(MaxListAge))
	case doubt != "":
		return verdictf(unknown, "%s", doubt)
	case u.GetListsTime() == 0:
		return verdictf(unknown, "the age of the package lists is unknown")
	}
	return verdictf(pass, "no security update is pending")
}
