//go:build unix

package account

import (
	"fmt"
	"os"
	"strings"

	"warren/session"
)

// jobVerb is the verb of jobs. Like those of cron they are no logins, so that a job
// which is due while the machine boots still runs.
const jobVerb = "run"

// nologinFiles are those of pam_nologin(8). systemd keeps the second one while the
// machine boots, and shortly before it shuts down.
func nologinFiles() []string { return []string{"/etc/nologin", "/run/nologin"} }

// CheckOpen refuses r's user if that is an expired local account, or if logins are
// closed. It is for sessions that need no login shell; Find checks the same.
func CheckOpen(r session.Request) error {
	return checkOpen(r, hasExpiredLocally(r.OSUser), nologinFiles())
}

func checkOpen(r session.Request, expired bool, nologinFiles []string) error {
	switch {
	case r.OSUser == session.Root:
		return nil
	case expired:
		return refuse(r, session.CauseExpired)
	case r.Verb == jobVerb:
		return nil
	}

	for _, file := range nologinFiles {
		if _, err := os.Stat(file); err != nil {
			continue
		}
		refusal := refuse(r, session.CauseLoginsClosed)
		refusal.Detail = file
		text, _ := os.ReadFile(file) // an unreadable file closes logins too
		if message := strings.TrimSpace(string(text)); message != "" {
			refusal.Detail += fmt.Sprintf(": %.120q", message)
		}
		return refusal
	}
	return nil
}
