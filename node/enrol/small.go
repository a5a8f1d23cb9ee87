package enrol

import (
	"warren/internal/small"
	"warren/node/fault"
)

// MayBeFirstController returns an error in the small build of warren. That build lacks the helper
// programs, and the first controller would have nobody to fetch them from.
func MayBeFirstController() error {
	if !small.Build() {
		return nil
	}
	return fault.New(fault.Conflict, "this is the small package of warren, which lacks programs that the first controller needs").
		Try("again after installing the full package")
}
