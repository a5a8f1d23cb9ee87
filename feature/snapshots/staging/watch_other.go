//go:build !linux

package staging

// moveWatch notices renamed folders and links on Linux. On this system it does nothing.
type moveWatch struct{}

func (moveWatch) addPath(string, bool) {}
func (moveWatch) hasFired() bool       { return false }
func (moveWatch) close()               {}
