//go:build unix

package account

import (
	"fmt"
	"os"
	"strings"

	"warren/session"
)

// jobVerb is the verb of jobs. As with cron, a job does not count as a login, so a job that is due
// while the machine boots still runs.
const jobVerb = "run"

// nologinFiles returns the files whose existence closes logins; see pam_nologin(8). systemd creates
// the second while the machine boots, and shortly before it shuts down.
func nologinFiles() []string { return []string{"/etc/nologin", "/run/nologin"} }

// CheckOpen refuses r's user if that is an expired local account, or if logins are
// closed. It is for sessions that need no login shell; Find checks the same.
func CheckOpen(r session.Request) error {
	return checkLoginAllowed(r, hasExpiredLocally(r.OSUser), nologinFiles())
}

func checkLoginAllowed(r session.Request, expired bool, nologinFiles []string) error {
	switch {
	case r.OSUser == session.Root:
		return nil
	case expired:
		return newRefusal(r, session.CauseExpired)
	case r.Verb == jobVerb:
		return nil
	}

	for _, file := range nologinFiles {
		if _, err := os.Stat(file); err != nil {
			continue
		}

		refusal := newRefusal(r, session.CauseLoginsClosed)
		refusal.Detail = file
		text, _ := os.ReadFile(file) // an unreadable file closes logins too
		if message := strings.TrimSpace(string(text)); message != "" {
			refusal.Detail += fmt.Sprintf(": %.120q", message)
		}
		return refusal
	}
	return nil
}
