package account

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"warren/session"
)

func TestWhomANameMeansOnWindows(t *testing.T) {
	system := logon{sid: sidSystem}
	anna := logon{domain: "CORP", name: "Anna Müller", sid: "anna", session: 1}
	annaRemote := logon{domain: "CORP", name: "Anna Müller", sid: "anna", session: 4, active: true}
	otherAnna := logon{domain: "LAB", name: "anna müller", sid: "other", session: 5}
	kim := logon{domain: "DESK", name: "kim", sid: "kim", session: 2, active: true}
	admin := logon{domain: "CORP", name: "Administrator", sid: "domain-admin", session: 3}
	root := logon{domain: "DESK", name: "root", sid: "a-person", session: 6}
	for _, test := range []struct {
		name    string
		own     logon
		people  []logon
		user    string
		want    logon
		cause   session.Cause
		offered string
	}{
		{name: "root", own: system, people: []logon{root}, user: "root", want: system},
		{name: "service account", own: system, user: session.LocalService, want: logon{sid: sidLocalService}},
		{name: "SYSTEM by name", own: system, user: `NT AUTHORITY\SYSTEM`, cause: session.CauseNoLogin, offered: "root"},
		{name: "root in capitals", own: system, user: "ROOT", cause: session.CauseNoLogin, offered: "root"},
		{name: "service account in another spelling", own: system, user: `nt authority\local service`, cause: session.CauseNoLogin, offered: session.LocalService},
		{name: "SYSTEM in a session", own: system, people: []logon{{domain: "NT-AUTORITÄT", name: "x", sid: sidSystem}}, user: "x", cause: session.CauseNotLoggedIn, offered: "root"},
		{name: "case, blank and umlaut", own: system, people: []logon{kim, anna}, user: "ANNA MÜLLER", want: anna},
		{name: "with the domain", own: system, people: []logon{otherAnna, anna}, user: `corp\anna müller`, want: anna},
		{name: "this machine's", own: system, people: []logon{anna, kim}, user: `.\Kim`, want: kim},
		{name: "wrong domain", own: system, people: []logon{anna, kim}, user: `CORP\kim`, cause: session.CauseNotLoggedIn, offered: "kim"},
		{name: "Kelvin sign", own: system, people: []logon{kim}, user: "\u212aim", cause: session.CauseNotLoggedIn, offered: "kim"},
		{name: "two domains", own: system, people: []logon{anna, otherAnna}, user: "anna müller", cause: session.CauseAmbiguous, offered: `CORP\Anna Müller`},
		{name: "logged in twice", own: system, people: []logon{kim, anna, annaRemote}, user: "anna müller", want: annaRemote},
		{name: "a local name is not the domain's", own: system, people: []logon{admin}, user: "Administrator", cause: session.CauseNotLoggedIn, offered: `CORP\Administrator`},
		{name: "a person called root", own: system, people: []logon{root}, user: "kim", cause: session.CauseNotLoggedIn, offered: `DESK\root`},
		{name: "nobody", own: system, user: "kim", cause: session.CauseNotLoggedIn, offered: "root"},
		{name: "no name", own: system, people: []logon{kim}, cause: session.CauseNotLoggedIn, offered: "kim"},
		{name: "not the service", own: anna, user: "anna müller", want: anna},
		{name: "not the service, root", own: anna, user: "root", cause: session.CauseOtherUser, offered: "Anna Müller"},
		{name: "not the service, another", own: anna, people: []logon{kim}, user: "kim", cause: session.CauseOtherUser, offered: "Anna Müller"},
		{
			name: "a node that is a service account", own: logon{domain: "NT AUTHORITY", name: "LOCAL SERVICE", sid: sidLocalService},
			user: "local service", cause: session.CauseOtherUser, offered: session.LocalService,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			m := logonResolver{
				computer: "DESK", nodeAccount: test.own,
				listLoggedIn: func() ([]logon, error) { return slices.Clone(test.people), nil },
				hasLocalAccount: func(name string) bool {
					return strings.EqualFold(name, "administrator") || strings.EqualFold(name, "kim")
				},
			}
			got, err := m.resolveUser(session.Request{OSUser: test.user})
			refusal := &session.Refusal{}
			if err != nil && !errors.As(err, &refusal) {
				t.Fatal(err)
			}
			if got != test.want || refusal.Cause != test.cause || refusal.Offered != test.offered {
				t.Errorf("got %#v, %#v", got, refusal)
			}
		})
	}
}

func TestWildcardCoversNoServiceAccount(t *testing.T) {
	key := make([]byte, 32)
	for _, user := range []string{session.Root, session.LocalService, session.NetworkService} {
		for granted, want := range map[string]bool{session.Any: false, user: true} {
			plan := session.Plan{
				Technicians: []session.Technician{{Key: key}},
				Grants:      []session.Grant{{Technician: key, Verbs: []string{"shell"}, Users: []string{granted}}},
			}
			if _, err := plan.Authorise(key, "", "shell", user); (err == nil) != want {
				t.Errorf("%s by a grant of %s: %v", user, granted, err)
			}
		}
	}
}

func TestNamesOnWindows(t *testing.T) {
	people := []logon{
		{domain: "CORP", name: "anna", sid: "anna"},
		{domain: "LAB", name: "anna", sid: "other"},
		{domain: "DESK", name: "kim", sid: "kim", active: true},
	}
	m := logonResolver{
		computer: "DESK", nodeAccount: logon{sid: sidSystem},
		listLoggedIn: func() ([]logon, error) { return people, nil }, hasLocalAccount: func(name string) bool { return name == "kim" },
	}
	if got, want := m.offeredNames(), []string{"kim", `CORP\anna`, `LAB\anna`}; !slices.Equal(got, want) {
		t.Errorf("the service has %q, want %q", got, want)
	}
	m.nodeAccount = people[0]
	if got := m.offeredNames(); !slices.Equal(got, []string{"anna"}) {
		t.Errorf("a user's node has %q", got)
	}
}
