package winfacts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"warren/fleet/inventory/internal/authlog"
)

// Log gives the events of a log, the newest first, while each wants more.
type Log func(each func(Event) bool) error

// sshdDelay is how long after Windows sshd may log the same attempt.
const sshdDelay = 10 * time.Second

// ReviewLogons adds to a review what is new in the Security log and in OpenSSH/Operational, and tells
// how many events the busier of them had. Only the latter has the origin of an SSH login. Where it
// cannot be read or sshd does not write to it, the Security log stands in, and that is no error.
func ReviewLogons(review *authlog.Review, security, openSSH Log) (read int, err error) {
	logons, err := readNew(security, review.History.Cursor)
	if err != nil {
		return 0, err
	}
	review.History.Cursor = logons.cursor

	isFirstReading := review.History.SSHCursor == ""
	messages, err := readNew(openSSH, review.History.SSHCursor)
	if err == nil {
		review.History.SSHCursor = cmp.Or(messages.cursor, "start")
	}

	var attempts []authlog.Attempt
	for _, e := range logons.events {
		isInBoth := e.isOfSSHD() && e.Created.Time.Before(messages.newest.Add(sshdDelay))
		if a, ok := e.Attempt(); ok && !isInBoth {
			attempts = append(attempts, a)
		}
	}
	for _, e := range messages.events {
		if a, ok := e.sshAttempt(); ok && isFirstReading {
			review.Learn(a)
		} else if ok {
			attempts = append(attempts, a)
		}
	}

	slices.SortStableFunc(attempts, func(a, b authlog.Attempt) int { return a.Time.Compare(b.Time) })
	for _, a := range attempts {
		review.Add(a)
	}
	return max(len(logons.events), len(messages.events)), nil
}

// unread is the end of a log.
type unread struct {
	// events are the oldest first.
	events []Event
	// cursor and newest are of the log's last event. The cursor has its time beside its number, because
	// a cleared log starts its numbers again.
	cursor string
	newest time.Time
}

func readNew(log Log, start string) (unread, error) {
	u := unread{cursor: start}
	err := log(func(e Event) bool {
		cursor := fmt.Sprint(e.Record, e.Created.Time.UnixNano())
		if len(u.events) == 0 {
			u.cursor = cursor
			u.newest = e.Created.Time
		}
		if cursor != start {
			u.events = append(u.events, e)
		}
		return cursor != start
	})
	if err != nil {
		return unread{}, err
	}
	slices.Reverse(u.events)
	return u, nil
}

// isOfSSHD reports whether sshd has asked for a logon of the Security log.
func (e Event) isOfSSHD() bool {
	program := strings.ToLower(e.value("ProcessName"))
	return authlog.IsSSHD(strings.TrimSuffix(program[strings.LastIndex(program, `\`)+1:], ".exe"))
}

// sshAttempt reads a message of OpenSSH's log. Any user can write there, so it believes only SYSTEM.
func (e Event) sshAttempt() (authlog.Attempt, bool) {
	const system = "S-1-5-18"
	a, ok := authlog.ParseMessage(strings.TrimSpace(e.value("payload")))
	a.Time = e.Created.Time
	a.User = strings.ReplaceAll(a.User, `\\`, `\`) // sshd escapes the backslash after a domain
	return a, ok && e.Writer.UserID == system && authlog.IsSSHD(e.value("process"))
}
