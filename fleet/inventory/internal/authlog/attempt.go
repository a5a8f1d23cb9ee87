package authlog

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Attempt is a successful or failed login. A log can have several messages about one attempt; a
// Merger combines them.
type Attempt struct {
	Time   time.Time
	Failed bool
	// User is empty if the log says that the account does not exist.
	User string
	// Origin is the remote address. It is invalid if the log names none.
	Origin netip.Addr
	// Method is the way of logging in, such as "ssh password", "console" or "remote desktop".
	Method string
	// Admin is true if the log itself calls the user an administrator.
	Admin bool
	// Routine marks a login that is an event only if it is suspicious, such as one to a file share.
	Routine bool
	// Process is the ID of the process that logged the message, or 0 if unknown.
	Process uint64
	// GaveUp marks the end of an SSH connection that never logged in. That message is the only
	// trace of a refused key. It also follows the failure messages of a wrong password.
	GaveUp bool

	// port is the remote port, which distinguishes the connections from one origin.
	port uint16
	// module is the PAM module that logged the message, if any.
	module string
	// moduleAccepted is true if the PAM module accepted the password. That is not a login yet.
	moduleAccepted bool
}

const sshInteractive = "ssh keyboard-interactive"

// maxMessageBytes bounds the length of a message. sshd cuts its own messages at half of that.
const maxMessageBytes = 2048

// ParseMessage parses a message of sshd or PAM, and reports whether it is about a login attempt.
// The caller must set the attempt's Time.
func ParseMessage(message string) (Attempt, bool) {
	if len(message) > maxMessageBytes || strings.ContainsFunc(message, unicode.IsControl) {
		return Attempt{}, false
	}

	if strings.HasPrefix(message, "pam_") {
		return parsePAM(message)
	}
	if rest, ok := strings.CutPrefix(message, "FAILED LOGIN "); ok {
		return parseFailedLogin(rest)
	}
	if rest, ok := strings.CutPrefix(strings.TrimPrefix(message, "error: "), "PAM: "); ok {
		return parsePAMError(rest)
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

// parseAccepted parses "METHOD for USER from ADDRESS port N ssh2". It takes the first address,
// because a certificate's ID can follow, and that ID can be any text.
func parseAccepted(text string) (Attempt, bool) {
	method, text, _ := strings.Cut(text, " for ")
	user, text, _ := strings.Cut(text, " from ")
	a, ok := parseOrigin(text)
	a.User = user
	a.Method = sshMethod(method)
	return a, ok && user != "" && !strings.Contains(method, " ")
}

// parseFailed parses "METHOD for USER from ADDRESS port N ssh2" for a wrong password. It ignores
// unknown accounts, which the message "Invalid user" has counted already, and refused keys, which
// parseGivingUp counts.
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

// parsePAMError parses "REASON for USER from HOST", which sshd logs for each wrong answer in
// keyboard-interactive authentication. The message is needed because, at its default log level,
// sshd omits "Failed keyboard-interactive" for the first three wrong answers.
func parsePAMError(text string) (Attempt, bool) {
	reasonAndUser, host, hasHost := cutLast(text, " from ")
	_, user, hasUser := cutLast(reasonAndUser, " for ")
	isCounted := strings.Contains(text, " for illegal user ") // by the message "Invalid user"
	return Attempt{Failed: true, User: user, Origin: ParseAddress(host), Method: sshInteractive}, hasHost && hasUser && !isCounted
}

// parseNotAllowed parses "USER from HOST not allowed because REASON". sshd logs this instead of
// "Invalid user" for an account that exists but may not log in, and calls the account invalid from
// then on. Some reasons come without a host, and with UseDNS the host is a name.
func parseNotAllowed(text string) (Attempt, bool) {
	userAndHost, _, ok := strings.Cut(text, " not allowed because ")
	user, host, _ := strings.Cut(userAndHost, " from ")
	return Attempt{Failed: true, User: user, Origin: ParseAddress(host), Method: "ssh"}, ok
}

// parseGivingUp parses the message for a connection that ended before it logged in, such as
// "Connection closed by authenticating user USER ADDRESS port N".
func parseGivingUp(message string) (Attempt, bool) {
	prefix, text, _ := strings.Cut(message, " authenticating user ")
	if !slices.Contains([]string{"Connection closed by", "Connection reset by", "Disconnected from", "Disconnecting"}, prefix) {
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

// sshMethod returns the Method for one of sshd's authentication methods. It drops the part after a
// slash, as in "keyboard-interactive/pam".
func sshMethod(name string) string {
	name, _, _ = strings.Cut(name, "/")
	return "ssh " + name
}

// cutLastOrigin parses a failure whose text ends in " from ADDRESS port N", and also returns the
// text before that. This ending can be trusted, because sshd writes it after the user name that the
// client has chosen.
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

// parseOrigin parses "ADDRESS port N" at the beginning of text. Before OpenSSH 7.3 some messages
// have no port.
func parseOrigin(text string) (Attempt, bool) {
	address, text, _ := strings.Cut(text, " ")
	digits, _, _ := strings.Cut(strings.TrimPrefix(text, "port "), " ")
	port, _ := strconv.ParseUint(strings.TrimSuffix(digits, ":"), 10, 16)
	origin := ParseAddress(address)
	return Attempt{Origin: origin, port: uint16(port)}, origin.IsValid() || address == "UNKNOWN"
}

// ParseAddress parses an IP address and drops its zone. The result is invalid if text is not an
// address.
func ParseAddress(text string) netip.Addr {
	address, _ := netip.ParseAddr(text)
	return address.WithZone("").Unmap()
}

// IsSSHD reports whether a program is sshd, whose messages come from sshd-session since OpenSSH 9.8.
func IsSSHD(program string) bool { return program == "sshd" || strings.HasPrefix(program, "sshd-") }

// maxRepeats bounds the number of attempts that one "message repeated" line counts for.
const maxRepeats = 100

// ParseLine parses a line of a syslog file, "TIME HOST PROGRAM[PID]: MESSAGE". times is the number
// of attempts that the line stands for, and 0 if it is not about a login. A time without a year is
// taken to lie in the twelve months that end one day after now.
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
	// A message in sshd's wording counts only if sshd has logged it.
	if !ok || strings.HasPrefix(a.Method, "ssh") && !IsSSHD(program) {
		return Attempt{}, 0
	}

	a.Time = at
	a.Process, _ = strconv.ParseUint(strings.TrimSuffix(process, "]"), 10, 64) // not every program logs it
	return a, max(0, min(times, maxRepeats))
}

// cutTime parses the RFC 3339 or RFC 3164 time at the beginning of a line, and returns the rest.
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
