package posture

import (
	"fmt"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// What the checks ask for.
const (
	MinPasswordLength = 12
	MaxIdle           = 15 * time.Minute
	// maxSignatureAge matches the threshold of the default alert.
	maxSignatureAge = 3 * day
	// maxSilence is how long the inventory of a machine that is off passes checks.
	maxSilence = 7 * day

	day = 24 * time.Hour
)

const (
	pass          = fleetv1.PostureState_POSTURE_STATE_PASS
	fail          = fleetv1.PostureState_POSTURE_STATE_FAIL
	unknown       = fleetv1.PostureState_POSTURE_STATE_UNKNOWN
	notApplicable = fleetv1.PostureState_POSTURE_STATE_NOT_APPLICABLE
)

// machine is what the checks look at. Its inventory has no lists.
type machine struct {
	*fleetv1.Inventory
	findings *uint32
	now      time.Time
}

// verdict is zero where the inventory lacks what the check needs.
type verdict struct {
	state  fleetv1.PostureState
	reason string
	// byHand is what to do about a failure that posture.fix cannot mend.
	byHand string
}

func found(state fleetv1.PostureState, format string, args ...any) verdict {
	return verdict{state: state, reason: fmt.Sprintf(format, args...)}
}

// flag judges an optional field that should have the value good.
func flag(value *bool, good bool, passed, failed string) verdict {
	switch {
	case value == nil:
		return verdict{}
	case *value == good:
		return verdict{state: pass, reason: passed}
	}
	return verdict{state: fail, reason: failed}
}

func count(n uint32, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return fmt.Sprint(n, " ", thing)
}

func (m machine) age(unixMilli int64) time.Duration {
	return max(0, m.now.Sub(time.UnixMilli(unixMilli)))
}

func days(d time.Duration) string { return count(uint32(d/day), "day") }

func firewall(m machine) verdict {
	switch f := m.GetFirewall(); {
	case f == nil:
		return verdict{}
	case f.GetEnabled():
		return found(pass, "%s filters incoming packets", f.GetName())
	case f.GetOpenOver() != "":
		return found(fail, "%s has rules, but lets %s connections to unused ports in", f.GetName(), f.GetOpenOver())
	}
	return found(fail, "incoming packets are not filtered")
}

// Filters reports whether a firewall drops any packets, so that its rules can drift.
func Filters(f *fleetv1.Firewall) bool { return f.GetEnabled() || f.GetOpenOver() != "" }

func firewallDrift(m machine) verdict {
	switch f := m.GetFirewall(); {
	case f != nil && !Filters(f):
		return found(notApplicable, "the firewall is off")
	case f.GetAcceptedDigest() == "":
		return verdict{}
	case f.GetAcceptedDigest() == f.GetDigest():
		return found(pass, "the firewall's rules are the accepted ones")
	}
	return found(fail, "the firewall's rules differ from the accepted ones")
}

func diskEncryption(m machine) verdict {
	if windows(m.Inventory) {
		return flag(m.DiskEncrypted, true, "BitLocker protects the system drive", "BitLocker does not protect the system drive")
	}
	if macOS(m.Inventory) {
		return flag(m.DiskEncrypted, true, "FileVault protects the startup disk", "FileVault does not protect the startup disk")
	}
	return flag(m.DiskEncrypted, true, "the root file system is encrypted", "the root file system is not encrypted")
}

// lacksScanner is false where that is unknown.
func (m machine) lacksScanner() bool { return m.GetAntivirus() == nil && m.findings != nil }

func virusScanner(m machine) verdict {
	switch av := m.GetAntivirus(); {
	case m.lacksScanner():
		return found(fail, "no virus scanner is installed")
	case av == nil:
		return verdict{}
	case windows(m.Inventory):
		return flag(&av.Running, true, av.GetName()+" protects in real time", av.GetName()+" does not protect in real time")
	case av.GetRunning():
		return found(pass, "%s is installed, and its daemon runs", av.GetName())
	default:
		return found(pass, "%s is installed, and scans on demand", av.GetName())
	}
}

func virusSignatures(m machine) verdict {
	av := m.GetAntivirus()
	built := av.GetSignaturesTime()
	switch {
	case m.lacksScanner():
		return found(notApplicable, "there is no virus scanner")
	case av != nil && av.SignaturesCurrent != nil && av.GetSignaturesCurrent():
		return found(pass, "%s calls its signatures current", av.GetName())
	case av != nil && av.SignaturesCurrent != nil:
		return verdict{fail, av.GetName() + " calls its signatures out of date", "update them in that program"}
	case built == 0 && m.findings == nil: // they may be unreadable too
		return verdict{}
	case built == 0:
		return found(fail, "the virus scanner has no signatures")
	case time.UnixMilli(built).Sub(m.now) > day:
		return found(unknown, "the virus signatures are dated in the future")
	case m.age(built) > maxSignatureAge:
		return found(fail, "the virus signatures are %s old", days(m.age(built)))
	}
	return found(pass, "the virus signatures are at most %s old", days(maxSignatureAge))
}

func virusFindings(m machine) verdict {
	switch {
	case m.lacksScanner():
		return found(notApplicable, "there is no virus scanner")
	case m.findings == nil:
		return verdict{}
	case *m.findings > 0:
		return found(fail, "the virus scanner reports %s", count(*m.findings, "infected file"))
	case m.GetAntivirus().GetSignaturesTime() == 0:
		return found(unknown, "a scanner without signatures finds nothing")
	}
	return found(pass, "the virus scanner's logs name no infected file")
}

func passwordRules(m machine) verdict {
	switch p := m.GetPasswordRules(); {
	case p == nil:
		return verdict{}
	case p.GetMinLength() < MinPasswordLength:
		return found(fail, "new passwords need only %s, not %d", count(p.GetMinLength(), "character"), MinPasswordLength)
	case windows(m.Inventory):
		return found(pass, "new passwords need %d characters; Windows does not tell whether an old one is empty", p.GetMinLength())
	case p.EmptyPasswords == nil:
		return verdict{}
	case p.GetEmptyPasswords() > 0:
		return verdict{fail, count(p.GetEmptyPasswords(), "account") + " with an empty password", "find them with passwd -Sa, and set a password or lock them"}
	default:
		return found(pass, "new passwords need %d characters, and none is empty", p.GetMinLength())
	}
}

func screenLock(m machine) verdict {
	if private(m.Inventory) {
		return flag(m.ScreenLock, true, "the owner's idle screen locks", "the owner's idle screen does not lock")
	}
	r := m.GetScreenLockRules()
	idle := time.Duration(r.GetIdleSeconds()) * time.Second
	after := fmt.Sprintf("%s locks an idle screen after %s", r.GetDesktop(), count(uint32((idle+time.Minute-1)/time.Minute), "minute"))
	switch {
	case r == nil:
		return verdict{}
	case r.GetDesktop() == "":
		return found(notApplicable, "no desktop is installed")
	case idle == 0 && windows(m.Inventory):
		return found(fail, "no policy makes Windows lock an idle screen")
	case idle == 0:
		return found(fail, "%s does not lock an idle screen", r.GetDesktop())
	case idle > MaxIdle:
		return found(fail, "%s, not within %.0f", after, MaxIdle.Minutes())
	case !r.GetEnforced():
		return found(fail, "%s, but users can switch that off", after)
	}
	return found(pass, "%s", after)
}

func reboot(m machine) verdict {
	return flag(m.RebootRequired, false, "no update waits for a reboot", "an update waits for a reboot")
}
