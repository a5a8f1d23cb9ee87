package account

import (
	"errors"
	"os/user"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/session"
)

func ask(user string) session.Request { return session.Request{Verb: "shell", OSUser: user} }

func TestAccounts(t *testing.T) {
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Skip("this machine has no user nobody")
	}
	number, err := strconv.Atoi(nobody.Uid)
	if err != nil {
		t.Fatal(err)
	}
	refusal := func(cause session.Cause, user, offered string) *session.Refusal {
		return &session.Refusal{Cause: cause, Verb: "shell", User: user, Offered: offered}
	}
	for _, test := range []struct {
		name string
		uid  int // the node's
		user string
		want *session.Refusal
	}{
		{name: "root as root", user: "root"},
		{name: "no such user", user: "warren-nobody-has-this", want: refusal(session.CauseNoUser, "warren-nobody-has-this", "")},
		{name: "a number is no name", user: "0", want: refusal(session.CauseNoUser, "0", "")},
		{name: "an option is no name", user: "--help", want: refusal(session.CauseNoUser, "--help", "")},
		{name: "nologin", user: "nobody", want: refusal(session.CauseNoLogin, "nobody", "")},
		{name: "root of a node without root", uid: number, user: "root", want: refusal(session.CauseOtherUser, "root", "nobody")},
		{name: "own user that may not log in", uid: number, user: "nobody", want: refusal(session.CauseNoLogin, "nobody", "")},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := findAccount(ask(test.user), test.uid, lookupUser)
			var got *session.Refusal
			if err != nil && !errors.As(err, &got) {
				t.Fatalf("got %v, want a refusal", err)
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Error(diff)
			}
			if err != nil && !errors.Is(err, session.ErrDenied) {
				t.Errorf("%v is not ErrDenied", err)
			}
		})
	}
}

// TestRootByAnotherName: a grant for any user but root must not lead there.
func TestRootByAnotherName(t *testing.T) {
	lookup := func(name string) (userEntry, error) {
		return userEntry{User: &user.User{Username: name, Uid: "0", Gid: "0", HomeDir: "/"}}, nil
	}
	var refusal *session.Refusal
	if _, err := findAccount(ask("toor"), 0, lookup); !errors.As(err, &refusal) || refusal.Cause != session.CauseNoLogin {
		t.Errorf("got %v", err)
	}
	lookup = func(string) (userEntry, error) { return lookupUser("root") } // a directory that folds names
	if _, err := findAccount(ask("ROOT"), 0, lookup); !errors.As(err, &refusal) {
		t.Errorf("got %v", err)
	}
}

func TestLoginShells(t *testing.T) {
	for shell, want := range map[string]bool{
		"/bin/bash": true, "/bin/sh": true, "/usr/bin/zsh": true,
		"/usr/sbin/nologin": false, "/sbin/nologin": false, "/bin/false": false, "/bin/sync": false,
	} {
		if mayLogIn(shell) != want {
			t.Errorf("%s: %v", shell, !want)
		}
	}
}
