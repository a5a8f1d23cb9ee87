package account

import (
	"slices"
	"strings"

	"warren/session"
)

// The SIDs of Windows' built-in service accounts. Unlike their names, SIDs are not translated.
const (
	sidSystem         = "S-1-5-18"
	sidLocalService   = "S-1-5-19"
	sidNetworkService = "S-1-5-20"
)

// logon is a Windows account and, for a person, the session in which they are logged in.
type logon struct {
	domain, name, sid string
	session           uint32
	active            bool // in use, at the screen or by Remote Desktop
}

func (l logon) String() string { return l.domain + `\` + l.name }

// logonResolver decides which Windows account a technician's requested user name means. Policies
// call LocalSystem "root". A person's account can be used only while they are logged in.
type logonResolver struct {
	computer    string
	nodeAccount logon // the account that the node runs as
	// listLoggedIn lists the logged-in users.
	listLoggedIn func() ([]logon, error)
	// hasLocalAccount reports whether the machine itself has an account with that name.
	hasLocalAccount func(name string) bool
}

// resolveUser returns the account that r asks for. A service account is reached only by its exact
// name in policies, which a wildcard grant does not cover. A refusal offers a name to try instead.
func (m logonResolver) resolveUser(r session.Request) (logon, error) {
	refuse := func(cause session.Cause, offered string) (logon, error) {
		return logon{}, &session.Refusal{Cause: cause, Verb: r.Verb, User: r.OSUser, Offered: offered}
	}

	services := map[string]string{session.Root: sidSystem, session.LocalService: sidLocalService, session.NetworkService: sidNetworkService}

	// A node that is not LocalSystem can offer only its own account.
	if m.nodeAccount.sid != sidSystem {
		for policyName, sid := range services {
			if sid == m.nodeAccount.sid && policyName != r.OSUser {
				return refuse(session.CauseOtherUser, policyName)
			}
		}
		if services[r.OSUser] != m.nodeAccount.sid && !m.nameMatches(r.OSUser, m.nodeAccount) {
			return refuse(session.CauseOtherUser, m.shortestName(m.nodeAccount))
		}
		return m.nodeAccount, nil
	}

	if sid, ok := services[r.OSUser]; ok {
		return logon{sid: sid}, nil
	}

	// List the people, with an active one first, whom a refusal then offers.
	people, err := m.listLoggedIn()
	if err != nil {
		return logon{}, err
	}
	people = slices.DeleteFunc(people, func(l logon) bool {
		return l.sid == sidSystem || l.sid == sidLocalService || l.sid == sidNetworkService
	})
	if i := slices.IndexFunc(people, func(l logon) bool { return l.active }); i > 0 {
		people[0], people[i] = people[i], people[0]
	}

	var found []logon
	for _, l := range people {
		if m.nameMatches(r.OSUser, l) {
			found = append(found, l)
		}
	}

	switch {
	case len(found) > 0 && slices.ContainsFunc(found, func(l logon) bool { return l.sid != found[0].sid }):
		return refuse(session.CauseAmbiguous, found[0].String())
	case len(found) > 0: // one person, perhaps with several sessions: prefer the active one
		return found[max(0, slices.IndexFunc(found, func(l logon) bool { return l.active }))], nil
	case servicePolicyName(r.OSUser) != "": // another spelling of a service account, such as SYSTEM
		return refuse(session.CauseNoLogin, servicePolicyName(r.OSUser))
	case len(people) > 0:
		return refuse(session.CauseNotLoggedIn, m.shortestName(people[0]))
	}
	return refuse(session.CauseNotLoggedIn, session.Root)
}

// offeredNames returns the node's own user or, for LocalSystem, the logged-in users with the active
// user first.
func (m logonResolver) offeredNames() (names []string) {
	if m.nodeAccount.sid != sidSystem {
		return []string{m.shortestName(m.nodeAccount)}
	}

	people, _ := m.listLoggedIn() // resolveUser reports the error
	for _, l := range people {
		name := m.shortestName(l)
		if slices.ContainsFunc(people, func(other logon) bool { return other.sid != l.sid && m.nameMatches(name, other) }) {
			name = l.String()
		}
		if l.active {
			names = slices.Insert(names, 0, name)
		} else {
			names = append(names, name)
		}
	}
	return names
}

// nameMatches reports whether requested is NAME, DOMAIN\NAME or .\NAME for l. As in Windows' own
// lookup, a bare name means the machine's local account if there is one.
func (m logonResolver) nameMatches(requested string, l logon) bool {
	domain, name, qualified := strings.Cut(requested, `\`)
	if !qualified {
		return session.SameWindowsName(requested, l.name) && (session.SameWindowsName(l.domain, m.computer) || !m.hasLocalAccount(requested))
	}

	if domain == "." {
		domain = m.computer
	}
	return session.SameWindowsName(domain, l.domain) && session.SameWindowsName(name, l.name)
}

// shortestName returns the name of l without its domain, if the bare name selects l.
func (m logonResolver) shortestName(l logon) string {
	// On a node that is LocalSystem, a bare "root" means LocalSystem, and not a person of that
	// name.
	if m.nameMatches(l.name, l) && (l.name != session.Root || m.nodeAccount.sid != sidSystem) {
		return l.name
	}
	return l.String()
}

// servicePolicyName returns the name that policies use for a service account, given any of the
// account's names. It returns "" for other accounts.
func servicePolicyName(name string) string {
	switch strings.ToLower(strings.ReplaceAll(name[strings.LastIndexByte(name, '\\')+1:], " ", "")) {
	case "system", "localsystem", session.Root:
		return session.Root
	case "localservice":
		return session.LocalService
	case "networkservice":
		return session.NetworkService
	}
	return ""
}
