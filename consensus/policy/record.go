package policy

import "github.com/tailscale/hujson"

// Record is the value of a grant's "record", which says whether sessions are recorded. A higher
// value is stricter.
type Record uint8

const (
	// RecordNothing is written false, and is the default.
	RecordNothing Record = iota
	// RecordIfPossible is written true. A session continues when its recording fails.
	RecordIfPossible
	// RecordRequired is written "required". A session is refused or ended when its recording fails.
	RecordRequired
)

// Recorded reports whether the verb's sessions can be recorded: terminals, and those with a screen.
func (v Verb) Recorded() bool { return v == Shell || v.Watches() }

// HasRecord reports whether any grant has the key "record". p may be nil.
func (p *Policy) HasRecord() bool { return p != nil && p.recording }

func (r *reader) readRecord(v *hujson.Value) Record {
	r.out.recording = true
	literal, _ := v.Value.(hujson.Literal)
	switch {
	case literal.Kind() == 't':
		return RecordIfPossible
	case literal.Kind() == '"' && literal.String() == "required":
		return RecordRequired
	case literal.Kind() != 'f':
		r.fail(r.placeOf(v), `"record" is true, false or "required"`)
	}
	return RecordNothing
}

// verbSuffix returns the text that a comparison of policies appends to a verb.
func (r Record) verbSuffix() string {
	return [...]string{"", " recorded", " only if recorded"}[r]
}

// recordRights lets a comparison of policies treat "shell recorded" as a right of its own. For each
// right in list that can be recorded and has only a verb and a user, it returns a variant for each
// recording mode.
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

// describeRecording returns the end of a decision's reason, with the recording mode of the
// strictest matching grant.
func (c *Compiled) describeRecording(technician, device int, verb Verb, user string) string {
	if !verb.Recorded() {
		return ""
	}

	strictest := RecordNothing
	for i := range c.grants {
		g := &c.grants[i]
		matches := g.verbsOn(c.index.kindAt(device))&verb.bit() != 0 && g.technicians.has(technician) && g.targets.has(device)
		if matches && (!verb.TakesUser() || allowsUser(g.Users, user)) {
			strictest = max(strictest, g.Record)
		}
	}
	return [...]string{"", "; the session is recorded", "; the session has to be recorded"}[strictest]
}
