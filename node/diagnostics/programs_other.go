//go:build !linux

package diagnostics

import "warren/node/platform"

// Programs has nothing to check on this system.
func Programs(platform.Dir, bool) []Finding { return nil }
