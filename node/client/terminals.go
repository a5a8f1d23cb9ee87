package client

import (
	"cmp"
	"slices"

	warrenv1 "warren/api/warren/v1"
)

// detached is the detail of a listed session that is a detached terminal.
const detached = "detached"

// WithDetached adds to a list of sessions the terminals that have none in it.
func WithDetached(sessions []*warrenv1.Session, terminals []*warrenv1.HeldTerminal, direction string) []*warrenv1.Session {
	listed := map[string]bool{}
	for _, s := range sessions {
		listed[s.GetId()] = true
	}
	for _, t := range terminals {
		if t.GetDetached() != 0 && !t.GetOffered() && !listed[t.GetId()] && !listed[t.GetSession()] {
			sessions = append(sessions, &warrenv1.Session{
				Id: t.GetId(), Verb: "shell", Technician: t.GetTechnician(), Device: t.GetDevice(), OsUser: t.GetOsUser(),
				Since: t.GetSince(), Direction: direction, Detail: detached,
			})
		}
	}
	slices.SortStableFunc(sessions, func(a, b *warrenv1.Session) int { return cmp.Compare(a.GetSince(), b.GetSince()) })
	return sessions
}
