package client

import (
	customerv1 "warren/api/warren/customer/v1"
	"warren/fleet"
)

// AnswerHours is how long the answer to a customer's ticket may take outside a crisis.
func AnswerHours(profile *customerv1.Profile, critical bool) uint64 {
	return uint64(fleet.AnswerTime(profile, critical, false).Hours())
}
