package client

import (
	"cmp"
	"slices"

	warrenv1 "warren/api/warren/v1"
)

// detached is the Detail that marks a detached terminal in a list of sessions.
const detached = "detached"

// WithDetached adds an entry to sessions for each detached terminal that is not listed yet, and
// sorts the list by start time. A detached terminal is a shell that keeps running with nobody
// connected. Terminals that another technician has merely offered to hand over are left out.
func WithDetached(sessions []*warrenv1.Session, terminals []*warrenv1.HeldTerminal, direction string) []*warrenv1.Session {
	listed := map[string]bool{}
	for _, s := range sessions {
		listed[s.GetId()] = true
	}

	for _, t := range terminals {
		isListed := listed[t.GetId()] || listed[t.GetSession()]
		if t.GetDetached() != 0 && !t.GetOffered() && !isListed {
			sessions = append(sessions, &warrenv1.Session{
				Id: t.GetId(), Verb: "shell", Technician: t.GetTechnician(), Device: t.GetDevice(), OsUser: t.GetOsUser(),
				Since: t.GetSince(), Direction: direction, Detail: detached,
			})
		}
	}

	slices.SortStableFunc(sessions, func(a, b *warrenv1.Session) int { return cmp.Compare(a.GetSince(), b.GetSince()) })
	return sessions
}
