package platform

import "warren/internal/disk"

// Unwritable tells whether err means that a file system takes no changes, full
// or read-only, while what is on it can still be read. A node goes on with that.
func Unwritable(err error) bool { return disk.Unwritable(err) }
