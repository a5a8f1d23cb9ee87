package posture

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The IDs of the checks.
const (
	Firewall        = "firewall"
	FirewallDrift   = "firewall-drift"
	DiskEncryption  = "disk-encryption"
	VirusScanner    = "virus-scanner"
	VirusSignatures = "virus-signatures"
	VirusFindings   = "virus-findings"
	PasswordRules   = "password-rules"
	ScreenLock      = "screen-lock"
	SecurityUpdates = "security-updates"
	Reboot          = "reboot"
)

// rule defines one check.
type rule struct {
	id     string
	weight uint32
	// section names the section of the inventory that the check reads. If that section is unread,
	// its reason explains why the check is unknown.
	section string
	judge   func(machine) verdict
	// manualFix tells the user what to do about a failure. It is empty if posture.fix can mend the
	// failure.
	manualFix string
}

// defaultRules returns the rules as they apply to Linux.
func defaultRules() [10]rule {
	return [...]rule{
		{Firewall, 3, "firewall", checkFirewall, ""},
		{FirewallDrift, 1, "firewall", checkFirewallDrift, ""},
		{DiskEncryption, 2, "filesystems", checkDiskEncryption, "set the machine up again on an encrypted disk"},
		{VirusScanner, 1, "antivirus", checkVirusScanner, "install the package clamav with warren software install"},
		{VirusSignatures, 1, "antivirus", checkVirusSignatures, ""},
		{VirusFindings, 3, "antivirus", checkVirusFindings, "remove the files, and run warren posture scan"},
		{PasswordRules, 2, "password_rules", checkPasswordRules, ""},
		{ScreenLock, 2, "screen_lock_rules", checkScreenLock, ""},
		{SecurityUpdates, 3, "updates", checkSecurityUpdates, "install them with warren patches apply --security"},
		{Reboot, 1, "os", checkReboot, "restart it with warren reboot"},
	}
}

// forWindows returns r with the section and manual fix that apply to Windows.
func (r rule) forWindows() rule {
	switch r.id {
	case Firewall:
		r.manualFix = "check its rules, then switch it on in Windows Security"
	case DiskEncryption:
		r.section = "disk_encryption"
		r.manualFix = "switch BitLocker on, or resume it"
	case VirusScanner:
		r.manualFix = "switch real-time protection on in Windows Security"
	case VirusFindings:
		r.manualFix = "see the protection history in Windows Security; what it has removed counts for a day"
	}
	return r
}

// forMacOS returns r with the section and manual fix that apply to macOS.
func (r rule) forMacOS() rule {
	switch r.id {
	case Firewall:
		r.manualFix = "switch it on in System Settings, Network"
	case DiskEncryption:
		r.section = "disk_encryption"
		r.manualFix = "switch FileVault on in System Settings, Privacy & Security"
	}
	return r
}

// MacOS is the name of a Mac's operating system in its inventory.
const MacOS = "macos"

func isMacOS(inv *fleetv1.Inventory) bool { return inv.GetOs().GetName() == MacOS }

func isWindows(inv *fleetv1.Inventory) bool { return inv.GetOs().GetName() == "windows" }

// rulesFor returns the rules for the inventory's operating system. Their order is the same on every
// system.
func rulesFor(inv *fleetv1.Inventory) [10]rule {
	rules := defaultRules()
	for i, r := range rules {
		switch {
		case isWindows(inv):
			rules[i] = r.forWindows()
		case isMacOS(inv):
			rules[i] = r.forMacOS()
		}
	}
	return rules
}

// CheckFixable returns an error unless the action posture.fix can fix the check with the given ID.
func CheckFixable(id string) error {
	var fixable []string
	for _, r := range defaultRules() {
		switch {
		case r.id == id && r.manualFix == "":
			return nil
		case r.id == id:
			return fmt.Errorf("%s has no automatic fix; %s", id, r.manualFix)
		case r.manualFix == "":
			fixable = append(fixable, r.id)
		}
	}
	return fmt.Errorf("there is no check %.40q; use one of %s", id, strings.Join(fixable, ", "))
}

// Summarise sets the fields of s that Judge needs in place of the full inventory's lists: the
// unread sections that checks depend on, and the number of virus findings.
func Summarise(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory) {
	s.Unread = nil
	s.VirusFindings = nil

	rules := rulesFor(inv)
	for _, u := range inv.GetUnread() {
		isJudged := slices.ContainsFunc(rules[:], func(r rule) bool { return r.section == u.GetSection() })
		if isJudged && findUnread(s, u.GetSection()) == nil {
			s.Unread = append(s.Unread, u)
		}
	}

	// Zero findings count only if the machine reports findings, and could read them.
	if n := len(inv.GetAntivirus().GetFindings()); n > 0 || !isPrivate(inv) && findUnread(s, "antivirus") == nil {
		s.VirusFindings = new(uint32(n))
	}
}

// findUnread returns the entry for a section that the machine could not read, or nil.
func findUnread(s *fleetv1.DeviceSummary, section string) *fleetv1.UnreadSection {
	for _, u := range s.GetUnread() {
		if u.GetSection() == section {
			return u
		}
	}
	return nil
}

// isPrivate reports whether the inventory is from a private machine, which reports only what its
// owner shares.
func isPrivate(inv *fleetv1.Inventory) bool {
	return inv.GetSharing() != fleetv1.Sharing_SHARING_UNSPECIFIED
}

// Judge returns the result of every check, always in the same order. s may be nil.
func Judge(s *fleetv1.DeviceSummary, now time.Time) []*fleetv1.PostureCheck {
	m := machine{Inventory: s.GetInventory(), now: now}
	if m.Inventory == nil {
		m.Inventory = &fleetv1.Inventory{}
	} else {
		m.virusFindings = s.VirusFindings
	}

	var out []*fleetv1.PostureCheck
	for _, r := range rulesFor(m.Inventory) {
		v := r.judge(m)
		// Stale data cannot prove that all is well, so the check becomes unknown. A failure stands
		// even on stale data.
		if reason := m.staleReason(s, r); reason != "" && (v.state == pass || v.state == notApplicable) {
			v = verdictf(unknown, "%s", reason)
		}

		check := &fleetv1.PostureCheck{Id: r.id, Weight: r.weight, State: v.state, Reason: v.reason}
		switch {
		case v == verdict{}:
			check.State, check.Reason = unknown, unknownReason(s, r)
		// Only a failure gets a hint.
		case v.state != fail:
		case isPrivate(m.Inventory):
			check.Hint = "ask the machine's owner"
		case v.manualFix != "" || r.manualFix != "":
			check.Hint = cmp.Or(v.manualFix, r.manualFix)
		case r.id == FirewallDrift:
			check.Fixable = true
			check.Hint = "restore the rules, or accept them with warren posture accept"
		default:
			check.Fixable = true
			check.Hint = "warren posture fix can mend it"
		}

		out = append(out, check)
	}
	return out
}

// staleReason returns the reason why the data for a rule is not fresh, or "" if it is fresh. Data
// can be stale because a machine keeps its last reading of a section through a restart and through
// a few failures.
func (m machine) staleReason(s *fleetv1.DeviceSummary, r rule) string {
	if seen := s.GetLastSeen(); seen != 0 && m.ageOf(seen) > maxSilence {
		return "the machine has not been heard of for " + formatDays(m.ageOf(seen))
	}
	if u := findUnread(s, r.section); u.GetCause() == "failed" || u.GetCause() == "pending" {
		return u.GetReason()
	}
	return ""
}

// unknownReason returns the reason why the inventory lacks the data for a rule.
func unknownReason(s *fleetv1.DeviceSummary, r rule) string {
	switch u := findUnread(s, r.section); {
	case s.GetInventory() == nil:
		return "there is no inventory"
	case isPrivate(s.GetInventory()):
		return "this private machine does not report it"
	case u != nil:
		return u.GetReason()
	case isMacOS(s.GetInventory()):
		return "warren does not read this on macOS"
	case r.id == DiskEncryption && !isWindows(s.GetInventory()):
		return "the root file system is on no disk that the machine can see"
	}
	return "not reported; upgrade warren on the machine and on the controllers"
}

// Score returns the weight of the checks that pass, as a percentage of the weight of the checks
// that pass or fail. The second result is false if no check passes or fails.
func Score(checks []*fleetv1.PostureCheck) (uint32, bool) {
	var passed, known uint32
	for _, c := range checks {
		if c.GetState() == pass {
			passed += c.GetWeight()
		}
		if c.GetState() == pass || c.GetState() == fail {
			known += c.GetWeight()
		}
	}

	return 100 * passed / max(known, 1), known > 0
}
