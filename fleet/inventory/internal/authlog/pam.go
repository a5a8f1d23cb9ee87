package authlog

import (
	"slices"
	"strings"
)

const (
	pamUnix = "pam_unix"
	// loginProgram is the module name given to messages of login(1). No PAM module overrules its
	// refusal of a password.
	loginProgram = "login"
)

// parsePAM parses "MODULE(SERVICE:STEP): TEXT" for the services through which people log in. It
// ignores the service sshd, because sshd's own messages have more detail.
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
		a.moduleAccepted = verdict == "authentication success"
	case "pam_winbind":
		a.User, verdict, _ = cutLast(strings.TrimPrefix(text, "user '"), "' ")
		a.Failed = strings.HasPrefix(verdict, "denied access")
		a.moduleAccepted = verdict == "granted access"
	case "pam_krb5":
		// Debian asks this module first, so it fails even for a correct local password. Only its
		// successes count.
		a.User, _, a.moduleAccepted = strings.Cut(strings.TrimPrefix(text, "user "), " authenticated as ")
	}
	return a, step == "auth" && (a.Failed || a.moduleAccepted)
}

// serviceMethod returns the Method for a PAM service, or "" if the service is ignored.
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

// parseFailedLogin parses the text after "FAILED LOGIN ". shadow's login writes "(N) on 'TTY' FOR
// 'USER', REASON", and util-linux's writes "N FROM TTY FOR USER, REASON". These messages are needed
// because login asks several times, and pam_unix logs only the first failure.
func parseFailedLogin(text string) (Attempt, bool) {
	_, text, ok := strings.Cut(text, " FOR ")
	user, _, _ := cutLast(text, ", ")
	user = strings.Trim(user, "'")
	if user == "UNKNOWN" || user == "(unknown)" {
		user = ""
	}
	return Attempt{Failed: true, User: user, Method: "console", module: loginProgram}, ok
}
