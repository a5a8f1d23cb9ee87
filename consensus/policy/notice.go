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
// private machine always shows it.
func (k targetKind) canSkipNotice() bool { return k != kindBYOD }

// describeNotice returns the end of a decision's reason, if a grant makes the notice optional, or
// if a host behind a gateway, which cannot show it, lacks such a grant.
func (c *Compiled) describeNotice(technician, device int, verb Verb) string {
	kind := c.index.kindAt(device)
	if !verb.Watches() || !kind.canSkipNotice() {
		return ""
	}

	for i := range c.grants {
		g := &c.grants[i]
		if g.NoticeOptional && g.verbs&verb.bit() != 0 && c.givesInFull(g, technician, device) {
			return "; its screen is shown even without the notice"
		}
	}
	if kind == kindLAN {
		return `; it cannot show the notice, so no picture is sent without "notice": "optional"`
	}
	return ""
}
