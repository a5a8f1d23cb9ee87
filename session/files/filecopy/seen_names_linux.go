package filecopy

// seenNames detects names that collide on a case-insensitive system. Linux needs no such check.
type seenNames struct{}

func (seenNames) checkAndAdd(folder, string) error { return nil }
