package posture

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The ids of the checks.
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

// rule is one check.
type rule struct {
	id     string
	weight uint32
	// section of the inventory says why the check is unknown.
	section string
	judge   func(machine) verdict
	// byHand is what to do about a check that posture.fix does not take.
	byHand string
}

func rules() [10]rule {
	return [...]rule{
		{Firewall, 3, "firewall", firewall, ""},
		{FirewallDrift, 1, "firewall", firewallDrift, ""},
		{DiskEncryption, 2, "filesystems", diskEncryption, "set the machine up again on an encrypted disk"},
		{VirusScanner, 1, "antivirus", virusScanner, "install the package clamav with warren software install"},
		{VirusSignatures, 1, "antivirus", virusSignatures, ""},
		{VirusFindings, 3, "antivirus", virusFindings, "remove the files, and run warren posture scan"},
		{PasswordRules, 2, "password_rules", passwordRules, ""},
		{ScreenLock, 2, "screen_lock_rules", screenLock, ""},
		{SecurityUpdates, 3, "updates", securityUpdates, "install them with warren patches apply --security"},
		{Reboot, 1, "os", reboot, "restart it with warren reboot"},
	}
}

// onWindows is r with the sections and remedies of Windows.
func (r rule) onWindows() rule {
	switch r.id {
	case Firewall:
		r.byHand = "check its rules, then switch it on in Windows Security"
	case DiskEncryption:
		r.section = "disk_encryption"
		r.byHand = "switch BitLocker on, or resume it"
	case VirusScanner:
		r.byHand = "switch real-time protection on in Windows Security"
	case VirusFindings:
		r.byHand = "see the protection history in Windows Security; what it has removed counts for a day"
	}
	return r
}

// onMacOS is r with the sections and remedies of macOS.
func (r rule) onMacOS() rule {
	switch r.id {
	case Firewall:
		r.byHand = "switch it on in System Settings, Network"
	case DiskEncryption:
		r.section = "disk_encryption"
		r.byHand = "switch FileVault on in System Settings, Privacy & Security"
	}
	return r
}

// MacOS is the name of a Mac's operating system in its inventory.
const MacOS = "macos"

func macOS(inv *fleetv1.Inventory) bool { return inv.GetOs().GetName() == MacOS }

func windows(inv *fleetv1.Inventory) bool { return inv.GetOs().GetName() == "windows" }

// rulesOf are in the same order on every system.
func rulesOf(inv *fleetv1.Inventory) [10]rule {
	all := rules()
	for i, r := range all {
		switch {
		case windows(inv):
			all[i] = r.onWindows()
		case macOS(inv):
			all[i] = r.onMacOS()
		}
	}
	return all
}

// CanFix is nil for the ids that the action posture.fix takes.
func CanFix(id string) error {
	var fixable []string
	for _, r := range rules() {
		switch {
		case r.id == id && r.byHand == "":
			return nil
		case r.id == id:
			return fmt.Errorf("%s has no automatic fix; %s", id, r.byHand)
		case r.byHand == "":
			fixable = append(fixable, r.id)
		}
	}
	return fmt.Errorf("there is no check %.40q; use one of %s", id, strings.Join(fixable, ", "))
}

// Summarise puts into s what Judge needs of the lists of a whole inventory.
func Summarise(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory) {
	s.Unread = nil
	s.VirusFindings = nil
	all := rulesOf(inv)
	for _, u := range inv.GetUnread() {
		judged := slices.ContainsFunc(all[:], func(r rule) bool { return r.section == u.GetSection() })
		if judged && unread(s, u.GetSection()) == nil {
			s.Unread = append(s.Unread, u)
		}
	}
	if n := len(inv.GetAntivirus().GetFindings()); n > 0 || !private(inv) && unread(s, "antivirus") == nil {
		s.VirusFindings = new(uint32(n))
	}
}

func unread(s *fleetv1.DeviceSummary, section string) *fleetv1.UnreadSection {
	for _, u := range s.GetUnread() {
		if u.GetSection() == section {
			return u
		}
	}
	return nil
}

func private(inv *fleetv1.Inventory) bool {
	return inv.GetSharing() != fleetv1.Sharing_SHARING_UNSPECIFIED
}

// Judge gives every check, always in one order. s may be nil.
func Judge(s *fleetv1.DeviceSummary, now time.Time) []*fleetv1.PostureCheck {
	m := machine{Inventory: s.GetInventory(), now: now}
	if m.Inventory == nil {
		m.Inventory = &fleetv1.Inventory{}
	} else {
		m.findings = s.VirusFindings
	}
	var out []*fleetv1.PostureCheck
	for _, r := range rulesOf(m.Inventory) {
		v := r.judge(m)
		if why := m.outdated(s, r); why != "" && (v.state == pass || v.state == notApplicable) {
			v = found(unknown, "%s", why)
		}
		check := &fleetv1.PostureCheck{Id: r.id, Weight: r.weight, State: v.state, Reason: v.reason}
		switch {
		case v == verdict{}:
			check.State, check.Reason = unknown, whyUnknown(s, r)
		case v.state != fail:
		case private(m.Inventory):
			check.Hint = "ask the machine's owner"
		case v.byHand != "" || r.byHand != "":
			check.Hint = cmp.Or(v.byHand, r.byHand)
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

// outdated says why what a rule has judged is no fresh reading. A machine keeps its last
// reading of a section through a restart, and through a few failures.
func (m machine) outdated(s *fleetv1.DeviceSummary, r rule) string {
	if seen := s.GetLastSeen(); seen != 0 && m.age(seen) > maxSilence {
		return "the machine has not been heard of for " + days(m.age(seen))
	}
	if u := unread(s, r.section); u.GetCause() == "failed" || u.GetCause() == "pending" {
		return u.GetReason()
	}
	return ""
}

func whyUnknown(s *fleetv1.DeviceSummary, r rule) string {
	switch u := unread(s, r.section); {
	case s.GetInventory() == nil:
		return "there is no inventory"
	case private(s.GetInventory()):
		return "this private machine does not report it"
	case u != nil:
		return u.GetReason()
	case macOS(s.GetInventory()):
		return "warren does not read this on macOS"
	case r.id == DiskEncryption && !windows(s.GetInventory()):
		return "the root file system is on no disk that the machine can see"
	}
	return "not reported; upgrade warren on the machine and on the controllers"
}

// Score is the weight of the checks that pass, in percent of those that pass or fail,
// and false where none does either.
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
