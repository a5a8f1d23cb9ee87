package policy

import "github.com/tailscale/hujson"

// Record is a grant's "record". The higher value is the stricter one.
type Record uint8

const (
	// RecordNothing is false, and the default.
	RecordNothing Record = iota
	// RecordIfPossible is true: a session goes on when its recording fails.
	RecordIfPossible
	// RecordRequired is "required": a session is refused or ended when its recording fails.
	RecordRequired
)

// Recorded reports whether the verb's sessions can be recorded, so that a grant's record matters.
func (v Verb) Recorded() bool { return v == Shell || v.Watches() }

// HasRecord tells that a grant has the word "record", which versions before format 12 cannot read.
// p may be nil.
func (p *Policy) HasRecord() bool { return p != nil && p.recording }

func (r *reader) record(v *hujson.Value) Record {
	r.out.recording = true
	literal, _ := v.Value.(hujson.Literal)
	switch {
	case literal.Kind() == 't':
		return RecordIfPossible
	case literal.Kind() == '"' && literal.String() == "required":
		return RecordRequired
	case literal.Kind() != 'f':
		r.fail(r.place(v), `"record" is true, false or "required"`)
	}
	return RecordNothing
}

// suffix is what a comparison of policies writes behind a verb.
func (r Record) suffix() string {
	return [...]string{"", " recorded", " only if recorded"}[r]
}

// recordRights are the ways in which the plain rights in list can be recorded.
func recordRights(list []right) (out []right) {
	for record := RecordIfPossible; record <= RecordRequired; record++ {
		for _, one := range list {
			if one.verb.Recorded() && one == (right{verb: one.verb, user: one.user}) {
				one.record = record
				out = append(out, one)
			}
		}
	}
	return out
}

// recordWords ends the reason of a decision with what the strictest matching grant says of recording.
func (c *Compiled) recordWords(t, d int, verb Verb, user string) string {
	if !verb.Recorded() {
		return ""
	}
	strictest := RecordNothing
	for i := range c.grants {
		g := &c.grants[i]
		matches := g.verbsOn(c.x.nature(d))&verb.bit() != 0 && g.people.has(t) && g.targets.has(d)
		if matches && (!verb.TakesUser() || allowsUser(g.Users, user)) {
			strictest = max(strictest, g.Record)
		}
	}
	return [...]string{"", "; the session is recorded", "; the session has to be recorded"}[strictest]
}
