package policy

import (
	"slices"
	"time"

	"github.com/tailscale/hujson"

	"warren/consensus/trust"
)

// Gives reports whether some grant gives a technician a verb (a session right such as "shell")
// other than ping, now or later.
func (p *Policy) Gives(log trust.Records, t trust.Technician, now time.Time) bool {
	if t.ServiceAccount {
		return false
	}

	who := personOf(log, t)
	clock := ClockOf(log, now)
	return slices.ContainsFunc(p.Grants, func(g Grant) bool {
		hasVerbs := slices.ContainsFunc(g.Verbs, func(v Verb) bool { return v != Ping })
		if !hasVerbs || !p.selectsPerson(g.Src, who) || clock.Ended(g.Until) {
			return false
		}

		// A grant with "within" counts only if the technician is staff of one of its customers.
		appliesAt := func(code string) bool { return g.Within.has(code) && p.isStaffOf(code, who) }
		return !g.Within.isSet() || appliesAt(who.customer) || slices.ContainsFunc(p.Codes(), appliesAt)
	})
}

// NewGrant returns a grant in policy syntax, on one line. It omits "users" if users is empty.
func NewGrant(src, dst, verbs, users []string) string {
	return Period{}.NewGrant(src, dst, verbs, users, "", "")
}

// NewGrant returns a grant in policy syntax that is limited to the period p. register and monitor are "read",
// "write" or empty. With one of them, verbs may be empty.
func (p Period) NewGrant(src, dst, verbs, users []string, register, monitor string) string {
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
	if monitor != "" {
		text += `, "monitor": ` + string(hujson.String(monitor))
	}
	return text + p.formatKeys() + "}"
}

// formatKeys returns the "from" and "until" keys of a grant for p, each preceded by a comma.
func (p Period) formatKeys() (text string) {
	if !p.From.IsZero() {
		text += `, "from": "` + FormatTime(p.From) + `"`
	}
	if !p.Until.IsZero() {
		text += `, "until": "` + FormatTime(p.Until) + `"`
	}
	return text
}

func quotedList(words []string) string {
	return "[" + joinWithCommas(words, func(w string) string { return string(hujson.String(w)) }) + "]"
}
