package member

import (
	"strings"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

// DamageHint is the hint in errors about backups that cannot be read.
const DamageHint = `check the store's disk or bucket, then see "A damaged repository" in the manual's page Backups`

// These prefixes begin the two errors that a verification can report although it has read all data
// successfully. A store's ledger keeps an error only as text, so the prefix is the only way to
// recognise them.
const (
	NotPrunedPrefix = "old backups were not removed"
	NoSamplePrefix  = "no sample could be compared"
)

// HasFailed reports whether a verification has failed. An error in removing old backups does not
// count.
func HasFailed(v *snapshotv1.Verification) bool {
	return v.GetError() != "" && !strings.HasPrefix(v.GetError(), NotPrunedPrefix)
}

// IsUnreadable reports whether a verification has failed because the store could not read the
// backups. A lack of samples to compare does not count.
func IsUnreadable(v *snapshotv1.Verification) bool {
	return HasFailed(v) && !strings.HasPrefix(v.GetError(), NoSamplePrefix)
}
