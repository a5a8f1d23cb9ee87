package winfacts

import (
	"net/netip"
	"strings"

	"warren/fleet/inventory/internal/authlog"
)

// Attempt converts an event of the Security log to a login attempt. It accepts a person's logon,
// and a failed logon of any account. It returns false for the logons of services, scheduled tasks
// and computers, and for unlocking the screen locally.
func (e Event) Attempt() (authlog.Attempt, bool) {
	a := authlog.Attempt{Time: e.Created.Time, Failed: e.ID == LogonFailed, User: e.dataValue("TargetUserName"), Origin: authlog.ParseAddress(e.dataValue("IpAddress"))}
	if a.Origin.IsLoopback() || a.Origin.IsUnspecified() {
		a.Origin = netip.Addr{}
	}

	// The logon types are: 2 and 11 at the machine, 10 and 12 by Remote Desktop, and 3 and 8 over
	// the network, as to a file share.
	switch e.dataValue("LogonType") {
	case "2", "11":
		a.Method = "console"
	case "10", "12":
		a.Method = "remote desktop"
	case "7": // An unlock. Remote Desktop logs one when it returns to a session.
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
		if strings.EqualFold(e.dataValue("SubStatus"), noSuchUser) || strings.EqualFold(e.dataValue("Status"), noSuchUser) {
			a.User = ""
		}
		return a, true
	}

	// Elevation proves nothing for a network logon, where ordinary users' tokens count as elevated
	// too.
	a.Admin = !a.Routine && (e.isLinked() || e.isElevated())

	// The names of computer accounts end in "$".
	return a, e.isHumanLogon() && !strings.HasSuffix(a.User, "$")
}
