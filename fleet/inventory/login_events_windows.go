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

// windowsLoginEvents reads what is new in the Security log, and in the log of OpenSSH if that is installed.
func windowsLoginEvents(ctx context.Context, req request) (reading, error) {
	review := authlog.NewReview(req.logins, "Security", req.accounts, req.admins, req.now)
	var sshErr error
	security := func(each func(winfacts.Event) bool) error {
		query := fmt.Sprintf("*[System[(EventID=%d or EventID=%d)]]", winfacts.LoggedOn, winfacts.LogonFailed)
		return backwardsInLog(ctx, "Security", query, maxRecords, func(e winfacts.Event, _ uintptr) bool { return each(e) })
	}
	openSSH := func(each func(winfacts.Event) bool) error {
		sshErr = backwardsInLog(ctx, "OpenSSH/Operational", "*", maxRecords, func(e winfacts.Event, _ uintptr) bool { return each(e) })
		if errors.Is(sshErr, windows.ERROR_EVT_CHANNEL_NOT_FOUND) {
			sshErr = nil
		}
		return sshErr
	}
	read, err := winfacts.ReviewLogons(review, security, openSSH)
	if err != nil {
		return reading{}, err
	}

	r := found(&fleetv1.Inventory{})
	r.logins = review
	if read >= maxRecords && !review.Learning {
		return r, lacking("only the newest %d logons since the last reading were read", maxRecords)
	}
	if successes, failures := auditedLogons(); sshErr == nil && (!successes || !failures) {
		return r, lacking("Windows does not log all logins; set the policy Audit Logon to success and failure")
	}
	return r, sshErr
}
