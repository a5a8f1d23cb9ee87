//go:build !linux

package staging

// moveWatch notices nothing on this system.
type moveWatch struct{}

func (moveWatch) add(string, bool) {}
func (moveWatch) hasFired() bool   { return false }
func (moveWatch) close()           {}
