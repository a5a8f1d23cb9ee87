package policy

// canBlock reports whether the keyboard and mouse of this kind of target may ever be blocked.
func (k targetKind) canBlock() bool { return k != kindBYOD && k != kindLAN }

// describeBlock returns the end of a decision's reason, if a grant lets the technician block input.
func (c *Compiled) describeBlock(technician, device int, verb Verb) string {
	if verb != Control || !c.index.kindAt(device).canBlock() {
		return ""
	}

	for i := range c.grants {
		if g := &c.grants[i]; g.Block && c.givesInFull(g, technician, device) {
			return "; its keyboard and mouse may be blocked"
		}
	}
	return ""
}
