//go:build !linux

package diagnostics

import "warren/node/platform"

// Programs returns no findings. Only on Linux does it check that helper programs can be executed.
func Programs(platform.Dir, bool) []Finding { return nil }
