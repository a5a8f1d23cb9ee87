package member

import (
	"strings"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

// DamageHint is the advice for backups that cannot be read.
const DamageHint = `check the store's disk or bucket, then see "A damaged repository" in the manual's page Backups`

// These begin the two errors of a verification that has read all data. Ledgers tell them
// from the others only by these words.
const (
	NotPruned = "old backups were not removed"
	NoSample  = "no sample could be compared"
)

// HasFailed reports whether the latest verification has not passed.
func HasFailed(v *snapshotv1.Verification) bool {
	return v.GetError() != "" && !strings.HasPrefix(v.GetError(), NotPruned)
}

// IsUnreadable reports whether the latest attempt to read has failed on the store's side.
func IsUnreadable(v *snapshotv1.Verification) bool {
	return HasFailed(v) && !strings.HasPrefix(v.GetError(), NoSample)
}
