package policy

import "github.com/tailscale/hujson"

// HasNotice reports whether any grant has the key "notice", which releases before data format 19
// cannot parse. p may be nil.
func (p *Policy) HasNotice() bool { return p != nil && p.hasNotice }

// readNotice reads a grant's "notice", and reports whether the notice is optional.
func (r *reader) readNotice(v *hujson.Value) bool {
	r.out.hasNotice = true
	word, ok := r.readWord(v, `"notice"`)
	if ok && word != "required" && word != "optional" {
		r.fail(r.placeOf(v), "unknown notice %s; it is required or optional", quote(word))
	}
	return word == "optional"
}

// canSkipNotice reports whether a grant may make the notice optional on this kind of target. A
// private machine always shows it, and a host behind a gateway has none.
func (k targetKind) canSkipNotice() bool { return k != kindBYOD && k != kindLAN }

// describeNotice returns the end of a decision's reason, if a grant makes the notice optional.
func (c *Compiled) describeNotice(technician, device int, verb Verb) string {
	if !verb.Watches() || !c.index.kindAt(device).canSkipNotice() {
		return ""
	}

	for i := range c.grants {
		g := &c.grants[i]
		if g.NoticeOptional && g.verbs&verb.bit() != 0 && c.givesInFull(g, technician, device) {
			return "; its screen is shown even without the notice"
		}
	}
	return ""
}
