package winfacts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"warren/fleet/inventory/internal/authlog"
)

// Log passes the events of a log to yield, the newest first, until yield returns false.
type Log func(yield func(Event) bool) error

// sshdDelay is the longest time by which sshd's message about an attempt may follow the Security
// log's event.
const sshdDelay = 10 * time.Second

// ReviewLogons adds the new attempts from the Security log and from OpenSSH/Operational to a
// review. It returns the number of new events in the busier of the two logs.
//
// Only OpenSSH's log has the origin of an SSH login. If that log cannot be read, or sshd does not
// write to it, the Security log's events are used instead, and no error is returned.
func ReviewLogons(review *authlog.Review, security, openSSH Log) (eventCount int, err error) {
	logons, err := readLogTail(security, review.History.Cursor)
	if err != nil {
		return 0, err
	}
	review.History.Cursor = logons.cursor

	isFirstReading := review.History.SSHCursor == ""
	sshMessages, err := readLogTail(openSSH, review.History.SSHCursor)
	if err == nil {
		review.History.SSHCursor = cmp.Or(sshMessages.cursor, "start")
	}

	var attempts []authlog.Attempt
	for _, e := range logons.events {
		// Skip a logon by SSH if OpenSSH's log reaches up to its time, since that log then has the
		// attempt too.
		isInBothLogs := e.isRequestedBySSHD() && e.Created.Time.Before(sshMessages.newest.Add(sshdDelay))
		if a, ok := e.Attempt(); ok && !isInBothLogs {
			attempts = append(attempts, a)
		}
	}
	for _, e := range sshMessages.events {
		// At the first reading of OpenSSH's log, its attempts are old. They only make their
		// networks familiar.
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
	return max(len(logons.events), len(sshMessages.events)), nil
}

// logTail is the part of a log that follows a cursor.
type logTail struct {
	// events are ordered oldest first.
	events []Event
	// cursor identifies the log's last event, and newest is that event's time. The cursor has the
	// time as well as the record number, because the numbers start again when a log is cleared.
	cursor string
	newest time.Time
}

// readLogTail returns the events that follow the event identified by lastCursor.
func readLogTail(log Log, lastCursor string) (logTail, error) {
	tail := logTail{cursor: lastCursor}
	err := log(func(e Event) bool {
		cursor := fmt.Sprint(e.Record, e.Created.Time.UnixNano())
		if len(tail.events) == 0 {
			tail.cursor = cursor
			tail.newest = e.Created.Time
		}
		if cursor != lastCursor {
			tail.events = append(tail.events, e)
		}
		return cursor != lastCursor
	})
	if err != nil {
		return logTail{}, err
	}

	slices.Reverse(tail.events)
	return tail, nil
}

// isRequestedBySSHD reports whether sshd requested the logon that an event of the Security log
// records.
func (e Event) isRequestedBySSHD() bool {
	program := strings.ToLower(e.dataValue("ProcessName"))
	return authlog.IsSSHD(strings.TrimSuffix(program[strings.LastIndex(program, `\`)+1:], ".exe"))
}

// sshAttempt converts an event of OpenSSH's log to a login attempt. Any user can write to that log,
// so only events written by SYSTEM are trusted.
func (e Event) sshAttempt() (authlog.Attempt, bool) {
	const systemSID = "S-1-5-18"
	a, ok := authlog.ParseMessage(strings.TrimSpace(e.dataValue("payload")))
	a.Time = e.Created.Time
	a.User = strings.ReplaceAll(a.User, `\\`, `\`) // sshd escapes the backslash after a domain
	return a, ok && e.Writer.UserID == systemSID && authlog.IsSSHD(e.dataValue("process"))
}
