package enrol

import (
	"warren/internal/small"
	"warren/node/fault"
)

// MayBeFirstController refuses the small build, which would have nobody to fetch its programs from.
func MayBeFirstController() error {
	if !small.Build() {
		return nil
	}
	return fault.New(fault.Conflict, "this is the small package of warren, which lacks programs that the first controller needs").
		Try("again after installing the full package")
}
