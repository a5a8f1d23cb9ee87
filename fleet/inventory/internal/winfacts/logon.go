package winfacts

import (
	"net/netip"
	"strings"

	"warren/fleet/inventory/internal/authlog"
)

// Attempt reads a person's logon, or a failed one of any account. It leaves out the logons of
// services, scheduled tasks and computers, and the unlocking of a screen at the machine.
func (e Event) Attempt() (authlog.Attempt, bool) {
	a := authlog.Attempt{Time: e.Created.Time, Failed: e.ID == LogonFailed, User: e.value("TargetUserName"), Origin: authlog.ParseAddress(e.value("IpAddress"))}
	if a.Origin.IsLoopback() || a.Origin.IsUnspecified() {
		a.Origin = netip.Addr{}
	}

	switch e.value("LogonType") {
	case "2", "11":
		a.Method = "console"
	case "10", "12":
		a.Method = "remote desktop"
	case "7": // an unlock, which is also how Remote Desktop returns to a session
		a.Method = "remote desktop"
		if !a.Origin.IsValid() {
			return authlog.Attempt{}, false
		}
	case "3", "8":
		a.Method = "network"
		a.Routine = true
	default:
		return authlog.Attempt{}, false
	}

	if a.Failed {
		const noSuchUser = "0xc0000064"
		if strings.EqualFold(e.value("SubStatus"), noSuchUser) || strings.EqualFold(e.value("Status"), noSuchUser) {
			a.User = ""
		}
		return a, true
	}

	// Over the network, the tokens of ordinary users count as elevated too.
	a.Admin = !a.Routine && (e.isLinked() || e.isElevated())
	return a, e.isPersonsLogon() && !strings.HasSuffix(a.User, "$")
}
