package policy

import (
	"slices"
	"time"

	"github.com/tailscale/hujson"

	"warren/consensus/trust"
)

// Gives reports whether some grant lets a technician do more than see that
// machines are there, now or later.
func (p *Policy) Gives(log trust.Records, t trust.Technician, now time.Time) bool {
	who := personOf(log, t)
	clock := ClockOf(log, now)
	return slices.ContainsFunc(p.Grants, func(g Grant) bool {
		inside := func(code string) bool { return g.Within.has(code) && p.inside(code, who) }
		return slices.ContainsFunc(g.Verbs, func(v Verb) bool { return v != Ping }) && p.names(g.Src, who) && !clock.Ended(g.Until) &&
			(!g.Within.confines() || inside(who.customer) || slices.ContainsFunc(p.Codes(), inside))
	})
}

// NewGrant writes a grant as policies have it, on one line; without users where
// none are given.
func NewGrant(src, dst, verbs, users []string) string {
	return Period{}.NewGrant(src, dst, verbs, users, "")
}

// NewGrant is the function NewGrant for a grant that holds in p. With a word for "register" it
// needs no verbs.
func (p Period) NewGrant(src, dst, verbs, users []string, register string) string {
	text := `{"src": ` + quotedList(src) + `, "dst": ` + quotedList(dst)
	if len(verbs) > 0 {
		text += `, "verbs": ` + quotedList(verbs)
	}
	if len(users) > 0 {
		text += `, "users": ` + quotedList(users)
	}
	if register != "" {
		text += `, "register": ` + string(hujson.String(register))
	}
	return text + p.keys() + "}"
}

// keys are a grant's for p, each after a comma.
func (p Period) keys() (text string) {
	if !p.From.IsZero() {
		text += `, "from": "` + FormatTime(p.From) + `"`
	}
	if !p.Until.IsZero() {
		text += `, "until": "` + FormatTime(p.Until) + `"`
	}
	return text
}

func quotedList(words []string) string {
	return "[" + join(words, func(w string) string { return string(hujson.String(w)) }) + "]"
}
