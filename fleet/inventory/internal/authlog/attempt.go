package authlog

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Attempt is a login, or a try that has failed. A log can tell of it several times, which a Merger
// sorts out.
type Attempt struct {
	Time   time.Time
	Failed bool
	// User is empty where the log says that the account does not exist.
	User string
	// Origin is invalid where the log names no address.
	Origin netip.Addr
	// Method is as in the event.
	Method string
	// Admin tells that the log itself calls the user an administrator.
	Admin bool
	// Routine marks a login that is an event only if it is suspicious, such as one to a file share.
	Routine bool
	// Process is the ID of the process that has logged it, or 0.
	Process uint64
	// GaveUp marks the end of a connection that never logged in. It is the only trace of a
	// refused key, and follows the failures of a wrong password.
	GaveUp bool

	// port tells apart the connections of one origin.
	port uint16
	// module is that of PAM which has logged it.
	module string
	// passed marks a module's consent, which is no login yet.
	passed bool
}

const sshInteractive = "ssh keyboard-interactive"

// maxMessage bounds a message in bytes. sshd cuts its own at half of that.
const maxMessage = 2048

// ParseMessage reads a message of sshd or PAM, and leaves the time to the caller.
func ParseMessage(message string) (Attempt, bool) {
	if len(message) > maxMessage || strings.ContainsFunc(message, unicode.IsControl) {
		return Attempt{}, false
	}
	if strings.HasPrefix(message, "pam_") {
		return parsePAM(message)
	}
	if rest, ok := strings.CutPrefix(message, "FAILED LOGIN "); ok {
		return parseFailedLogin(rest)
	}
	if rest, ok := strings.CutPrefix(strings.TrimPrefix(message, "error: "), "PAM: "); ok {
		return parseVerdict(rest)
	}

	verb, rest, _ := strings.Cut(message, " ")
	switch verb {
	case "Accepted":
		return parseAccepted(rest)
	case "Failed":
		return parseFailed(rest)
	case "User":
		return parseNotAllowed(rest)
	case "Invalid":
		a, _, ok := cutLastOrigin(rest)
		a.Method = "ssh"
		return a, ok && strings.HasPrefix(rest, "user ")
	}
	return parseGivingUp(message)
}

// parseAccepted reads "METHOD for USER from ADDRESS port N ssh2". It takes the first address,
// because the ID of a certificate can follow, which is any text.
func parseAccepted(text string) (Attempt, bool) {
	method, text, _ := strings.Cut(text, " for ")
	user, text, _ := strings.Cut(text, " from ")
	a, ok := parseOrigin(text)
	a.User = user
	a.Method = sshMethod(method)
	return a, ok && user != "" && !strings.Contains(method, " ")
}

// parseFailed reads the same form for a wrong password. An account that does not exist has been
// counted by the message "Invalid user" already, and a refused key is counted by parseGivingUp.
func parseFailed(text string) (Attempt, bool) {
	method, text, _ := strings.Cut(text, " for ")
	a, user, ok := cutLastOrigin(text)
	a.User = user
	a.Method = sshMethod(method)
	isPassword := a.Method == "ssh password" || a.Method == sshInteractive
	if !ok || !isPassword || strings.HasPrefix(text, "invalid user ") {
		return Attempt{}, false
	}
	return a, true
}

// parseVerdict reads "REASON for USER from HOST", which sshd writes for each wrong answer by
// keyboard-interactive. At its default level, "Failed keyboard-interactive" is missing for the first three.
func parseVerdict(text string) (Attempt, bool) {
	who, host, hasHost := cutLast(text, " from ")
	_, user, hasUser := cutLast(who, " for ")
	isCounted := strings.Contains(text, " for illegal user ") // by the message "Invalid user"
	return Attempt{Failed: true, User: user, Origin: ParseAddress(host), Method: sshInteractive}, hasHost && hasUser && !isCounted
}

// parseNotAllowed reads "USER from HOST not allowed because REASON". sshd writes it in place of
// "Invalid user" for an account that exists and may not log in, and calls the account invalid from
// then on. Some reasons come without a host, and with UseDNS the host is a name.
func parseNotAllowed(text string) (Attempt, bool) {
	who, _, ok := strings.Cut(text, " not allowed because ")
	user, host, _ := strings.Cut(who, " from ")
	return Attempt{Failed: true, User: user, Origin: ParseAddress(host), Method: "ssh"}, ok
}

func parseGivingUp(message string) (Attempt, bool) {
	how, text, _ := strings.Cut(message, " authenticating user ")
	if !slices.Contains([]string{"Connection closed by", "Connection reset by", "Disconnected from", "Disconnecting"}, how) {
		return Attempt{}, false
	}

	user, text, _ := strings.Cut(text, " ")
	a, ok := parseOrigin(text)
	a.User = user
	a.Method = "ssh"
	a.Failed = true
	a.GaveUp = true
	return a, ok
}

// sshMethod leaves out what follows a slash, as in "keyboard-interactive/pam".
func sshMethod(name string) string {
	name, _, _ = strings.Cut(name, "/")
	return "ssh " + name
}

// cutLastOrigin reads a failure whose text ends in " from ADDRESS port N", and gives what
// precedes that. sshd writes the end itself, after the name that the stranger has chosen.
func cutLastOrigin(text string) (a Attempt, before string, ok bool) {
	before, origin, _ := cutLast(text, " from ")
	a, ok = parseOrigin(origin)
	a.Failed = true
	return a, before, ok
}

// cutLast is strings.Cut at the last separator.
func cutLast(text, separator string) (before, after string, found bool) {
	i := strings.LastIndex(text, separator)
	if i < 0 {
		return text, "", false
	}
	return text[:i], text[i+len(separator):], true
}

// parseOrigin reads "ADDRESS port N" at the beginning of text. Before OpenSSH 7.3 some messages
// have no port.
func parseOrigin(text string) (Attempt, bool) {
	address, text, _ := strings.Cut(text, " ")
	digits, _, _ := strings.Cut(strings.TrimPrefix(text, "port "), " ")
	port, _ := strconv.ParseUint(strings.TrimSuffix(digits, ":"), 10, 16)
	origin := ParseAddress(address)
	return Attempt{Origin: origin, port: uint16(port)}, origin.IsValid() || address == "UNKNOWN"
}

// ParseAddress gives an invalid address for a text that is none.
func ParseAddress(text string) netip.Addr {
	address, _ := netip.ParseAddr(text)
	return address.WithZone("").Unmap()
}

// IsSSHD reports whether a program is sshd, whose messages come from sshd-session since OpenSSH 9.8.
func IsSSHD(program string) bool { return program == "sshd" || strings.HasPrefix(program, "sshd-") }

// maxRepeats bounds what one line of a log file counts for.
const maxRepeats = 100

// ParseLine reads a line of a syslog file, "TIME HOST PROGRAM[PID]: MESSAGE", and tells how many
// attempts it stands for. A time without a year lies in the year before now's tomorrow.
func ParseLine(line string, now time.Time) (a Attempt, times int) {
	at, line, ok := cutTime(line, now)
	_, line, _ = strings.Cut(line, " ")
	tag, message, _ := strings.Cut(line, ": ")
	if !ok || strings.Contains(tag, " ") {
		return Attempt{}, 0
	}

	times = 1
	if rest, ok := strings.CutPrefix(message, "message repeated "); ok {
		digits, repeated, _ := strings.Cut(rest, " times: [")
		times, _ = strconv.Atoi(digits)
		message = strings.TrimSpace(strings.TrimSuffix(repeated, "]"))
	}

	a, ok = ParseMessage(message)
	program, process, _ := strings.Cut(tag, "[")
	if !ok || strings.HasPrefix(a.Method, "ssh") && !IsSSHD(program) {
		return Attempt{}, 0
	}
	a.Time = at
	a.Process, _ = strconv.ParseUint(strings.TrimSuffix(process, "]"), 10, 64) // not every program logs it
	return a, max(0, min(times, maxRepeats))
}

// cutTime reads the time of RFC 3339 or RFC 3164 with which a line begins.
func cutTime(line string, now time.Time) (at time.Time, rest string, ok bool) {
	word, rest, _ := strings.Cut(line, " ")
	if at, err := time.Parse(time.RFC3339, word); err == nil {
		return at, rest, true
	}
	if len(line) <= len(time.Stamp) {
		return time.Time{}, "", false
	}

	at, err := time.ParseInLocation(time.Stamp, line[:len(time.Stamp)], now.Location())
	tomorrow := now.AddDate(0, 0, 1)
	at = at.AddDate(tomorrow.Year(), 0, 0)
	if at.After(tomorrow) {
		at = at.AddDate(-1, 0, 0)
	}
	return at, line[len(time.Stamp)+1:], err == nil
}
