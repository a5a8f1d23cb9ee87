package fleet

import (
	"cmp"
	"time"

	customerv1 "warren/api/warren/customer/v1"
)

// The default deadlines for answering a ticket, in hours. A customer's profile may set its own.
const (
	usualAnswerHours    = 24
	criticalAnswerHours = 4
	// In a crisis, critical tickets are due sooner and all others later.
	crisisAnswerHours         = 72
	crisisCriticalAnswerHours = 1
)

// AnswerTime returns how long the answer to a customer's ticket may take. profile may be nil. A
// crisis never extends a deadline that the profile sets, and a critical ticket is never due later
// than an ordinary one.
func AnswerTime(profile *customerv1.Profile, critical, crisis bool) time.Duration {
	hours := cmp.Or(profile.GetAnswerHours(), usualAnswerHours)
	switch {
	case critical && crisis:
		hours = crisisCriticalAnswerHours
	case critical:
		hours = min(hours, cmp.Or(profile.GetCriticalAnswerHours(), criticalAnswerHours))
	case crisis:
		hours = cmp.Or(profile.GetAnswerHours(), crisisAnswerHours)
	}

	return time.Duration(hours) * time.Hour
}
