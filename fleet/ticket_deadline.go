package fleet

import (
	"cmp"
	"time"

	customerv1 "warren/api/warren/customer/v1"
)

// How many hours the answer to a ticket may take, unless the customer has deadlines of its own.
const (
	usualAnswerHours    = 24
	criticalAnswerHours = 4
	// A crisis speeds up what is critical at the cost of the rest.
	crisisAnswerHours         = 72
	crisisCriticalAnswerHours = 1
)

// AnswerTime is how long the answer to a customer's ticket may take. profile may be nil. A crisis
// never extends a deadline that was agreed, and a critical ticket is never due later than another.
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
