package inventory

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/windows"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/authlog"
	"warren/fleet/inventory/internal/winfacts"
)

// readWindowsLoginEvents reviews the new login attempts in the Security log, and in OpenSSH's log
// if OpenSSH is installed.
func readWindowsLoginEvents(ctx context.Context, req readRequest) (reading, error) {
	review := authlog.NewReview(req.loginHistory, "Security", req.accounts, req.admins, req.now)
	var sshErr error
	securityLog := func(yield func(winfacts.Event) bool) error {
		query := fmt.Sprintf("*[System[(EventID=%d or EventID=%d)]]", winfacts.LoggedOn, winfacts.LogonFailed)
		return readLogBackwards(ctx, "Security", query, maxRecords, func(e winfacts.Event, _ uintptr) bool { return yield(e) })
	}
	openSSHLog := func(yield func(winfacts.Event) bool) error {
		sshErr = readLogBackwards(ctx, "OpenSSH/Operational", "*", maxRecords, func(e winfacts.Event, _ uintptr) bool { return yield(e) })
		if errors.Is(sshErr, windows.ERROR_EVT_CHANNEL_NOT_FOUND) {
			sshErr = nil
		}
		return sshErr
	}

	eventCount, err := winfacts.ReviewLogons(review, securityLog, openSSHLog)
	if err != nil {
		return reading{}, err
	}

	r := newReading(&fleetv1.Inventory{})
	r.loginReview = review
	if eventCount >= maxRecords && !review.Learning {
		return r, unsupportedErrorf("only the newest %d logons since the last reading were read", maxRecords)
	}
	if successes, failures := auditedLogons(); sshErr == nil && (!successes || !failures) {
		return r, unsupportedErrorf("Windows does not log all logins; set the policy Audit Logon to success and failure")
	}
	return r, sshErr
}
