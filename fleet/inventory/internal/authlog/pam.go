package authlog

import (
	"slices"
	"strings"
)

const (
	pamUnix = "pam_unix"
	// loginProgram stands among the modules for login(1), which has the last word on a password.
	loginProgram = "login"
)

// parsePAM reads "MODULE(SERVICE:STEP): TEXT", for the services at which people log in. sshd is not
// among them, because its own messages tell more.
func parsePAM(message string) (Attempt, bool) {
	module, text, _ := strings.Cut(message, "(")
	service, text, _ := strings.Cut(text, ":")
	step, text, _ := strings.Cut(text, "): ")
	a := Attempt{Method: serviceMethod(service), module: module}
	if a.Method == "" {
		return Attempt{}, false
	}

	if rest, ok := strings.CutPrefix(text, "session opened for user "); ok && module == pamUnix && step == "session" {
		rest, _, _ = strings.Cut(rest, " by ")
		a.User, _, _ = strings.Cut(rest, "(uid=")
		return a, a.User != ""
	}

	var verdict string
	switch module {
	case pamUnix, "pam_sss", "pam_ldap":
		var details string
		verdict, details, _ = strings.Cut(text, ";")
		_, host, _ := strings.Cut(details, " rhost=")
		host, _, _ = strings.Cut(host, " ")
		_, a.User, _ = strings.Cut(details, " user=")
		a.Origin = ParseAddress(host)
		a.Failed = strings.EqualFold(verdict, "authentication failure")
		a.passed = verdict == "authentication success"
	case "pam_winbind":
		a.User, verdict, _ = cutLast(strings.TrimPrefix(text, "user '"), "' ")
		a.Failed = strings.HasPrefix(verdict, "denied access")
		a.passed = verdict == "granted access"
	case "pam_krb5": // Debian asks it first, so it also fails at each correct local password
		a.User, _, a.passed = strings.Cut(strings.TrimPrefix(text, "user "), " authenticated as ")
	}
	return a, step == "auth" && (a.Failed || a.passed)
}

func serviceMethod(service string) string {
	switch {
	case service == "login":
		return "console"
	case slices.Contains([]string{"gdm-password", "gdm-fingerprint", "gdm-smartcard", "lightdm", "sddm"}, service):
		return "desktop"
	case service == "xrdp-sesman":
		return "remote desktop"
	case service == "cockpit":
		return service
	}
	return ""
}

// parseFailedLogin reads what follows "FAILED LOGIN ": "(N) on 'TTY' FOR 'USER', REASON" of shadow's
// login, or "N FROM TTY FOR USER, REASON" of that of util-linux. It asks several times, and pam_unix
// logs only the first failure.
func parseFailedLogin(text string) (Attempt, bool) {
	_, text, ok := strings.Cut(text, " FOR ")
	user, _, _ := cutLast(text, ", ")
	user = strings.Trim(user, "'")
	if user == "UNKNOWN" || user == "(unknown)" {
		user = ""
	}
	return Attempt{Failed: true, User: user, Method: "console", module: loginProgram}, ok
}
