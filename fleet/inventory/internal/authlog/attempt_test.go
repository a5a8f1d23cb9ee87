package authlog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/faulttest"
	"warren/internal/testing/waittest"
)

func describe(a Attempt, ok bool) string {
	if !ok {
		return ""
	}
	return fmt.Sprintf("failed=%t user=%s%s", a.Failed, a.User, describeOrigin(a.Origin, a.Method))
}

func messages() map[string]string {
	return map[string]string{
		"Accepted password for ann from 192.0.2.7 port 4000 ssh2":                                                          "failed=false user=ann from 192.0.2.7 (ssh password)",
		"Accepted keyboard-interactive/pam for ann from ::ffff:192.0.2.7 port 4000 ssh2":                                   "failed=false user=ann from 192.0.2.7 (ssh keyboard-interactive)",
		"Accepted publickey for ann from fe80::1%eth0 port 1 ssh2: ED25519 SHA256:x":                                       "failed=false user=ann from fe80::1 (ssh publickey)",
		"Accepted publickey for ann from 192.0.2.7 port 1 ssh2: RSA-CERT SHA256:x ID a from 10.0.0.1 port 2 ssh2":          "failed=false user=ann from 192.0.2.7 (ssh publickey)",
		"Accepted publickey for ann from UNKNOWN port 65535 ssh2: ED25519 SHA256:x":                                        "failed=false user=ann (ssh publickey)",
		"Accepted key ED25519 SHA256:x found at /root/.ssh/authorized_keys:1":                                              "",
		"Partial publickey for ann from 192.0.2.7 port 4000 ssh2: ED25519 SHA256:x":                                        "",
		"Failed password for root from 2001:db8::1 port 4000 ssh2":                                                         "failed=true user=root from 2001:db8::1 (ssh password)",
		"Failed publickey for root from 192.0.2.7 port 4000 ssh2: RSA SHA256:x":                                            "",
		"Failed password for invalid user hunter2 from 192.0.2.7 port 4000 ssh2":                                           "",
		"Invalid user hunter2 from 192.0.2.7 port 4000":                                                                    "failed=true user= from 192.0.2.7 (ssh)",
		"Invalid user  from 192.0.2.7":                                                                                     "failed=true user= from 192.0.2.7 (ssh)",
		"Connection closed by authenticating user root 192.0.2.7 port 4000 [preauth]":                                      "failed=true user=root from 192.0.2.7 (ssh)",
		"Disconnecting authenticating user root 192.0.2.7 port 4000: Too many authentication failures [preauth]":           "failed=true user=root from 192.0.2.7 (ssh)",
		"Connection closed by invalid user authenticating user root 10.0.0.1 port 1 192.0.2.7 port 4000":                   "",
		"error: PAM: Authentication failure for ann from 192.0.2.7":                                                        "failed=true user=ann from 192.0.2.7 (ssh keyboard-interactive)",
		"PAM: Have exhausted maximum number of retries for service for ann from pc.example":                                "failed=true user=ann (ssh keyboard-interactive)",
		"error: PAM: pam_open_session(): Permission denied":                                                                "",
		"FAILED LOGIN (1) on '/dev/tty1' FOR 'UNKNOWN', Authentication failure":                                            "failed=true user= (console)",
		"pam_winbind(login:account): user 'ann' granted access":                                                            "",
		"pam_sss(cockpit:auth): authentication failure; logname= uid=0 euid=0 tty= ruser= rhost=::ffff:192.0.2.7 user=ann": "failed=true user=ann from 192.0.2.7 (cockpit)",
		"pam_unix(login:session): session opened for user ann(uid=1000) by LOGIN(uid=0)":                                   "failed=false user=ann (console)",
		"pam_unix(gdm-password:session): session opened for user ann by (uid=0)":                                           "failed=false user=ann (desktop)",
		"pam_unix(cron:session): session opened for user root(uid=0) by (uid=0)":                                           "",
		"pam_unix(sshd:session): session opened for user ann(uid=1000) by (uid=0)":                                         "",
		"pam_unix(login:session): session closed for user ann":                                                             "",
		"pam_unix(login:auth): authentication failure; logname=LOGIN uid=0 euid=0 tty=tty1 ruser= rhost=  user=ann":        "failed=true user=ann (console)",
		"pam_unix(cockpit:auth): authentication failure; logname= uid=0 euid=0 tty= ruser= rhost=192.0.2.7 ":               "failed=true user= from 192.0.2.7 (cockpit)",
	}
}

func TestMessages(t *testing.T) {
	for message, want := range messages() {
		if got := describe(ParseMessage(message)); got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}

// crowdsecurity/hub#1018 and #1064.
func TestAnAccountThatSSHDDoesNotAllowHasFailed(t *testing.T) {
	for message, want := range map[string]string{
		"User root from 192.0.2.7 not allowed because not listed in AllowUsers":         "failed=true user=root from 192.0.2.7 (ssh)",
		"User ann from 2001:db8::1 not allowed because a group is listed in DenyGroups": "failed=true user=ann from 2001:db8::1 (ssh)",
		"User ann from pc.example not allowed because listed in DenyUsers":              "failed=true user=ann (ssh)",
		"User ann not allowed because account is locked":                                "failed=true user=ann (ssh)",
		"User child is on pid 7":                                "",
		"Close session: user ann from 192.0.2.7 port 4000 id 0": "",
	} {
		if got := describe(ParseMessage(message)); got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}

func TestLinesOfAFile(t *testing.T) {
	const accepted = "Accepted password for ann from 192.0.2.7 port 4000 ssh2"
	now := time.Date(2027, time.January, 1, 0, 5, 0, 0, time.UTC)
	for line, want := range map[string]string{
		"Jan  1 00:04:00 web sshd[7]: " + accepted:                                     "1 2027-01-01 00:04:00",
		"Dec 31 23:59:00 web sshd-session[7]: " + accepted:                             "1 2026-12-31 23:59:00",
		"2027-01-01T01:04:00.123456+01:00 web sshd[7]: " + accepted:                    "1 2027-01-01 00:04:00",
		"Jan  1 00:04:00 web sshd[7]: message repeated 5 times: [ " + accepted + "]":   "5 2027-01-01 00:04:00",
		"Jan  1 00:04:00 web ann: " + accepted:                                         "",
		"Jan  1 00:04:00 web sudo:   ann : COMMAND=/bin/echo web sshd[7]: " + accepted: "",
		accepted: "",
	} {
		got := ""
		if a, times := ParseLine(line, now); times > 0 {
			got = fmt.Sprint(times, " ", a.Time.UTC().Format(time.DateTime))
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

// checkName puts a stranger's user name into each message in which sshd repeats it.
func checkName(t *testing.T, name string) {
	for _, form := range []string{
		"Invalid user %s from 203.0.113.9 port 4000",
		"Failed password for invalid user %s from 203.0.113.9 port 4000 ssh2",
		"Failed keyboard-interactive/pam for invalid user %s from 203.0.113.9 port 4000 ssh2",
		"error: PAM: Authentication failure for illegal user %s from 203.0.113.9",
		"Connection closed by invalid user %s 203.0.113.9 port 4000 [preauth]",
		"Disconnecting invalid user %s 203.0.113.9 port 4000: Too many authentication failures [preauth]",
		"Received disconnect from 203.0.113.9 port 4000:11: %s [preauth]",
	} {
		message := fmt.Sprintf(form, name)
		inFile, times := ParseLine("Jan  1 00:04:00 web sshd[7]: "+message, time.Now())
		for _, got := range []string{describe(ParseMessage(message)), describe(inFile, times > 0)} {
			if got != "" && got != "failed=true user= from 203.0.113.9 (ssh)" || times > 1 {
				t.Fatalf("%q is read as %q, %d times", message, got, times)
			}
		}
	}
}

func TestANameThatImitatesALogLineForgesNothing(t *testing.T) {
	parts := []string{
		"\n", " ", "root", " from ", "10.0.0.1", " port 1", " ssh2", " for ", ": ", "Accepted password", " authenticating user ", "<b>",
		"pam_unix(login:session): session opened for user ", "Jan  1 00:04:00 web sshd[7]: ", "message repeated 9 times: [ ", "]",
	}
	for message := range messages() {
		checkName(t, message)
	}
	random := faulttest.Rand(t)
	for range waittest.Rounds(2000, 200_000) {
		var name strings.Builder
		for range random.IntN(9) {
			name.WriteString(parts[random.IntN(len(parts))])
		}
		checkName(t, name.String())
	}
}

func FuzzMessages(f *testing.F) {
	for message := range messages() {
		f.Add(message)
	}
	f.Fuzz(func(t *testing.T, text string) {
		checkName(t, text)
		m := newMachine(t)
		for _, line := range []string{text, "Jan  1 00:04:00 web sshd[7]: " + text} {
			if a, times := ParseLine(line, m.now); times > 0 {
				m.read(a)
			}
		}
	})
}
