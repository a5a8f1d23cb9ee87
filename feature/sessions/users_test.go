package sessions

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/session"
	"warren/session/account"
)

func TestUsersAreThoseThatTheGrantAllowsAndTheDeviceHas(t *testing.T) {
	key := ed25519.PublicKey(strings.Repeat("a", 32))
	other := ed25519.PublicKey(strings.Repeat("b", 32))
	node := identity.NodeID{1}
	listed := []string{"kim", "bob"}
	sids := map[string]string{"root": "", "kim": "kim", `DESK\kim`: "kim", "bob": "", "from-ldap": ""}
	list := func(from identity.NodeID, verb, preferred string, granted ...string) *warrenv1.ListUsersResponse {
		t.Helper()
		out, err := peerUsers{
			Plan: func() session.Plan {
				return session.Plan{
					Technicians: []session.Technician{{Key: other, Node: identity.NodeID{2}}, {Key: key, Node: node}},
					Grants: []session.Grant{
						{Technician: key, Verbs: []string{"shell"}, Users: granted},
						{Technician: key, Verbs: []string{"shell"}, Users: []string{"root"}, Host: "printer"},
						{Technician: key, Verbs: []string{"view", "forward"}, Users: []string{"", "*", "root"}}, // as plans have them
						{Technician: other, Verbs: []string{"*"}, Users: []string{"*", "root"}},
					},
				}
			},
			Names: func() []string { return listed },
			Find: func(r session.Request) (account.Account, error) {
				if sid, ok := sids[r.OSUser]; ok {
					return account.Account{SID: sid}, nil
				}
				return account.Account{}, &session.Refusal{Cause: session.CauseNoUser}
			},
		}.listFor(t.Context(), from, &warrenv1.ListUsersRequest{Verb: verb, Preferred: preferred})
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	for name, c := range map[string]struct {
		got  *warrenv1.ListUsersResponse
		want []string
	}{
		"a wildcard is not root":      {list(node, "shell", "anna", "*"), []string{"kim", "bob"}},
		"root is last":                {list(node, "shell", "anna", "root", "*"), []string{"kim", "bob", "root"}},
		"one's own name is first":     {list(node, "shell", "bob", "*"), []string{"bob", "kim"}},
		"a name that is not listed":   {list(node, "shell", "from-ldap", "*"), []string{"from-ldap", "kim", "bob"}},
		"named users that exist":      {list(node, "shell", "kim", "deploy", "bob"), []string{"bob"}},
		"the grant's spelling":        {list(node, "shell", "kim", `DESK\kim`), []string{`DESK\kim`}},
		"one account with two names":  {list(node, "shell", "", `DESK\kim`, "kim"), []string{"kim"}},
		"another verb":                {list(node, "files", "kim", "*", "root"), nil},
		"a verb that shows a screen":  {list(node, "view", "kim"), nil},
		"a verb without a user":       {list(node, "forward", "kim"), nil},
		"a node without a technician": {list(identity.NodeID{3}, "shell", "kim", "*"), nil},
	} {
		if !slices.Equal(c.got.GetUsers(), c.want) || c.got.GetMore() {
			t.Errorf("%s: got %v, want %q", name, c.got, c.want)
		}
	}

	for i := range 2 * maxUsers {
		name := fmt.Sprint("u", i)
		listed = append(listed, name)
		sids[name] = ""
	}
	many := list(node, "shell", "", "*", "root")
	if len(many.GetUsers()) != maxUsers+1 || !many.GetMore() {
		t.Errorf("of many users: %v", many)
	}
	if hint := formatUsersHint(many); !strings.HasSuffix(hint, "kim, bob, u0, u1, u2, u3, u4, u5, u6, root and others") {
		t.Errorf("the hint is %q", hint)
	}
}

func TestUsersWhileTheDirectoryHangs(t *testing.T) {
	key, node := make([]byte, 32), identity.NodeID{1}
	plan := session.Plan{
		Technicians: []session.Technician{{Key: key, Node: node}},
		Grants:      []session.Grant{{Technician: key, Verbs: []string{"shell"}, Users: []string{"*", "dora", "dirk", "root"}}},
	}
	waits := 0
	users := peerUsers{
		Plan:  func() session.Plan { return plan },
		Names: func() []string { return []string{"kim"} },
		Find: func(r session.Request) (account.Account, error) {
			if r.OSUser == "kim" || r.OSUser == "root" {
				return account.Account{}, nil
			}
			waits++
			return account.Account{}, &session.Refusal{Cause: session.CauseDirectory}
		},
	}

	got, err := users.listFor(t.Context(), node, &warrenv1.ListUsersRequest{Verb: "shell", Preferred: "anna"})
	if err != nil || waits != 1 || !slices.Equal(got.GetUsers(), []string{"kim", "root"}) {
		t.Errorf("got %v, %v after %d waits", got, err, waits)
	}
}
