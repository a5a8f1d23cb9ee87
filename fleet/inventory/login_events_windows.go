package inventory

import (
	"context"
	"fmt"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/authlog"
	"warren/fleet/inventory/internal/winfacts"
)

// windowsLoginEvents reads what is new in the Security log, to which only the system writes.
func windowsLoginEvents(ctx context.Context, req request) (reading, error) {
	query := fmt.Sprintf("*[System[(EventID=%d or EventID=%d)]]", winfacts.LoggedOn, winfacts.LogonFailed)
	r, err := reviewLogons(req, func(each func(winfacts.Event) bool) error {
		return backwardsInLog(ctx, "Security", query, maxRecords, func(e winfacts.Event, _ uintptr) bool { return each(e) })
	})
	if successes, failures := auditedLogons(); err == nil && (!successes || !failures) {
		return r, lacking("Windows does not log all logins; set the policy Audit Logon to success and failure")
	}
	return r, err
}

// reviewLogons takes a function that gives at most maxRecords events, the newest first. The cursor
// has the time of an event beside its number, because a cleared log starts its numbers again.
func reviewLogons(req request, backwards func(each func(winfacts.Event) bool) error) (reading, error) {
	review := authlog.NewReview(req.logins, "Security", req.accounts, req.admins, req.now)
	start := review.History.Cursor
	var attempts []authlog.Attempt
	read := 0
	err := backwards(func(e winfacts.Event) bool {
		cursor := fmt.Sprint(e.Record, e.Created.Time.UnixNano())
		if cursor == start {
			return false
		}
		if read == 0 {
			review.History.Cursor = cursor
		}
		read++
		if a, ok := e.Attempt(); ok {
			attempts = append(attempts, a)
		}
		return true
	})
	if err != nil {
		return reading{}, err
	}

	for _, a := range slices.Backward(attempts) {
		review.Add(a)
	}
	r := found(&fleetv1.Inventory{})
	r.logins = review
	if read >= maxRecords && !review.Learning {
		return r, lacking("only the newest %d logons since the last reading were read", maxRecords)
	}
	return r, nil
}
