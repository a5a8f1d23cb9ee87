package posture

import (
	"fmt"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The thresholds of the checks.
const (
	MinPasswordLength = 12
	// MaxIdle is the longest time that a screen may stay idle before it locks.
	MaxIdle = 15 * time.Minute
	// maxSignatureAge matches the threshold of the default alert.
	maxSignatureAge = 3 * day
	// maxSilence is how long after a machine was last seen its inventory can still pass checks.
	maxSilence = 7 * day

	day = 24 * time.Hour
)

const (
	pass          = fleetv1.PostureState_POSTURE_STATE_PASS
	fail          = fleetv1.PostureState_POSTURE_STATE_FAIL
	unknown       = fleetv1.PostureState_POSTURE_STATE_UNKNOWN
	notApplicable = fleetv1.PostureState_POSTURE_STATE_NOT_APPLICABLE
)

// machine is the input of the checks. Its inventory is the summary's, which leaves out the lists.
type machine struct {
	*fleetv1.Inventory
	// virusFindings is the number of infected files, or nil if that is unknown.
	virusFindings *uint32
	now           time.Time
}

// verdict is the result of one check. The zero value means that the inventory lacks the data for
// the check.
type verdict struct {
	state  fleetv1.PostureState
	reason string
	// manualFix tells the user what to do about a failure that posture.fix cannot mend.
	manualFix string
}

func verdictf(state fleetv1.PostureState, format string, args ...any) verdict {
	return verdict{state: state, reason: fmt.Sprintf(format, args...)}
}

// judgeFlag judges an optional boolean field, which passes if it equals want.
func judgeFlag(value *bool, want bool, passReason, failReason string) verdict {
	switch {
	case value == nil:
		return verdict{}
	case *value == want:
		return verdict{state: pass, reason: passReason}
	}
	return verdict{state: fail, reason: failReason}
}

// formatCount returns n with a noun in the singular or plural, such as "3 days".
func formatCount(n uint32, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

func (m machine) ageOf(unixMilli int64) time.Duration {
	return max(0, m.now.Sub(time.UnixMilli(unixMilli)))
}

func formatDays(d time.Duration) string { return formatCount(uint32(d/day), "day") }

func checkFirewall(m machine) verdict {
	switch f := m.GetFirewall(); {
	case f == nil:
		return verdict{}
	case f.GetEnabled():
		return verdictf(pass, "%s filters incoming packets", f.GetName())
	case f.GetOpenOver() != "":
		return verdictf(fail, "%s has rules, but lets %s connections to unused ports in", f.GetName(), f.GetOpenOver())
	}
	return verdictf(fail, "incoming packets are not filtered")
}

// FiltersPackets reports whether a firewall drops any packets. Only then can its rules drift from
// the accepted ones. OpenOver is set for a firewall that has rules, but still lets some connections
// to unused ports in.
func FiltersPackets(f *fleetv1.Firewall) bool { return f.GetEnabled() || f.GetOpenOver() != "" }

func checkFirewallDrift(m machine) verdict {
	switch f := m.GetFirewall(); {
	case f != nil && !FiltersPackets(f):
		return verdictf(notApplicable, "the firewall is off")
	case f.GetAcceptedDigest() == "":
		return verdict{}
	case f.GetAcceptedDigest() == f.GetDigest():
		return verdictf(pass, "the firewall's rules are the accepted ones")
	}
	return verdictf(fail, "the firewall's rules differ from the accepted ones")
}

func checkDiskEncryption(m machine) verdict {
	if isWindows(m.Inventory) {
		return judgeFlag(m.DiskEncrypted, true, "BitLocker protects the system drive", "BitLocker does not protect the system drive")
	}
	if isMacOS(m.Inventory) {
		return judgeFlag(m.DiskEncrypted, true, "FileVault protects the startup disk", "FileVault does not protect the startup disk")
	}
	return judgeFlag(m.DiskEncrypted, true, "the root file system is encrypted", "the root file system is not encrypted")
}

// lacksScanner reports whether the machine is known to have no virus scanner. virusFindings is set
// only if the machine reports on its scanner and could read that section, so the scanner is then
// absent and not merely unknown.
func (m machine) lacksScanner() bool { return m.GetAntivirus() == nil && m.virusFindings != nil }

func checkVirusScanner(m machine) verdict {
	switch av := m.GetAntivirus(); {
	case m.lacksScanner():
		return verdictf(fail, "no virus scanner is installed")
	case av == nil:
		return verdict{}
	case isWindows(m.Inventory):
		return judgeFlag(&av.Running, true, av.GetName()+" protects in real time", av.GetName()+" does not protect in real time")
	case av.GetRunning():
		return verdictf(pass, "%s is installed, and its daemon runs", av.GetName())
	default:
		return verdictf(pass, "%s is installed, and scans on demand", av.GetName())
	}
}

func checkVirusSignatures(m machine) verdict {
	av := m.GetAntivirus()
	signaturesTime := av.GetSignaturesTime()

	switch {
	case m.lacksScanner():
		return verdictf(notApplicable, "there is no virus scanner")
	case av != nil && av.SignaturesCurrent != nil && av.GetSignaturesCurrent():
		return verdictf(pass, "%s calls its signatures current", av.GetName())
	case av != nil && av.SignaturesCurrent != nil:
		return verdict{fail, av.GetName() + " calls its signatures out of date", "update them in that program"}
	case signaturesTime == 0 && m.virusFindings == nil:
		// The findings could not be read, so the signatures may be unreadable too, and not missing.
		return verdict{}
	case signaturesTime == 0:
		return verdictf(fail, "the virus scanner has no signatures")
	case time.UnixMilli(signaturesTime).Sub(m.now) > day:
		return verdictf(unknown, "the virus signatures are dated in the future")
	case m.ageOf(signaturesTime) > maxSignatureAge:
		return verdictf(fail, "the virus signatures are %s old", formatDays(m.ageOf(signaturesTime)))
	}
	return verdictf(pass, "the virus signatures are at most %s old", formatDays(maxSignatureAge))
}

func checkVirusFindings(m machine) verdict {
	switch {
	case m.lacksScanner():
		return verdictf(notApplicable, "there is no virus scanner")
	case m.virusFindings == nil:
		return verdict{}
	case *m.virusFindings > 0:
		return verdictf(fail, "the virus scanner reports %s", formatCount(*m.virusFindings, "infected file"))
	case m.GetAntivirus().GetSignaturesTime() == 0:
		return verdictf(unknown, "a scanner without signatures finds nothing")
	}
	return verdictf(pass, "the virus scanner's logs name no infected file")
}

func checkPasswordRules(m machine) verdict {
	switch p := m.GetPasswordRules(); {
	case p == nil:
		return verdict{}
	case p.GetMinLength() < MinPasswordLength:
		return verdictf(fail, "new passwords need only %s, not %d", formatCount(p.GetMinLength(), "character"), MinPasswordLength)
	case isWindows(m.Inventory):
		return verdictf(pass, "new passwords need %d characters; Windows does not tell whether an old one is empty", p.GetMinLength())
	case p.EmptyPasswords == nil:
		return verdict{}
	case p.GetEmptyPasswords() > 0:
		return verdict{fail, formatCount(p.GetEmptyPasswords(), "account") + " with an empty password", "find them with passwd -Sa, and set a password or lock them"}
	default:
		return verdictf(pass, "new passwords need %d characters, and none is empty", p.GetMinLength())
	}
}

func checkScreenLock(m machine) verdict {
	if isPrivate(m.Inventory) {
		return judgeFlag(m.ScreenLock, true, "the owner's idle screen locks", "the owner's idle screen does not lock")
	}

	lockRules := m.GetScreenLockRules()
	idle := time.Duration(lockRules.GetIdleSeconds()) * time.Second
	locksAfter := fmt.Sprintf("%s locks an idle screen after %s", lockRules.GetDesktop(), formatCount(uint32((idle+time.Minute-1)/time.Minute), "minute"))

	switch {
	case lockRules == nil:
		return verdict{}
	case lockRules.GetDesktop() == "":
		return verdictf(notApplicable, "no desktop is installed")
	case idle == 0 && isWindows(m.Inventory):
		return verdictf(fail, "no policy makes Windows lock an idle screen")
	case idle == 0:
		return verdictf(fail, "%s does not lock an idle screen", lockRules.GetDesktop())
	case idle > MaxIdle:
		return verdictf(fail, "%s, not within %.0f", locksAfter, MaxIdle.Minutes())
	case !lockRules.GetEnforced():
		return verdictf(fail, "%s, but users can switch that off", locksAfter)
	}
	return verdictf(pass, "%s", locksAfter)
}

func checkReboot(m machine) verdict {
	return judgeFlag(m.RebootRequired, false, "no update waits for a reboot", "an update waits for a reboot")
}
