package account

import (
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/session"
)

// fakeProgram puts a script in the place of a program that asks the directory.
func fakeProgram(t *testing.T, name, script string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func causeOf(t *testing.T, err error) session.Cause {
	t.Helper()
	if refusal, ok := errors.AsType[*session.Refusal](err); ok {
		return refusal.Cause
	}
	if err != nil {
		t.Fatal(err)
	}
	return 0
}

func TestExpiry(t *testing.T) {
	day100 := time.Unix(100*24*60*60, 0)
	for row, want := range map[string]bool{
		"usual:x:50:0:99999:7:::":     false,
		"locked:!x:50:0:99999:7:::":   false,
		"tomorrow:x:50:::::101:":      false,
		"today:x:50:::::100:":         true,
		"zero:x:50:::::0:":            true,
		"never:x:50:::::-1:":          false,
		"overdue:x:50:0:10:7:::":      false,
		"last-day:x:50:0:10:7:40::":   false,
		"inactive:x:50:0:10:7:39::":   true,
		"must-change:x:0:0:10:7:10::": false,
	} {
		if got := hasExpired(strings.Split(row, ":"), day100); got != want {
			t.Errorf("%s: expired is %v", row, got)
		}
	}
}

func TestUserOfADirectory(t *testing.T) {
	const (
		dora = "echo dora:x:7001:7001::/home/dora:/bin/sh"
		hang = "exec sleep 60"
	)
	for name, test := range map[string]struct {
		passwd, shadow string
		want           session.Cause
	}{
		"no shadow entry": {dora, "exit 2", 0},
		"locked password": {dora, "echo 'dora:!:1::::::'", 0},
		"expired":         {dora, "echo dora:x:1:::::1:", session.CauseExpired},
		"no login shell":  {"echo dora:x:7001:7001::/:/sbin/nologin", "exit 2", session.CauseNoLogin},
		"unknown":         {"exit 2", "exit 2", session.CauseNoUser},
		"passwd hangs":    {hang, "exit 2", session.CauseDirectory},
		"shadow hangs":    {dora, hang, session.CauseDirectory},
	} {
		t.Run(name, func(t *testing.T) {
			fakeProgram(t, "getent", "if [ $1 = passwd ]; then "+test.passwd+"; else "+test.shadow+"; fi")
			limit := time.Minute
			if test.want == session.CauseDirectory {
				limit = 100 * time.Millisecond
			}

			_, err := findAccount(ask("dora"), 0, func(name string) (userEntry, error) { return lookupInDirectory(name, limit) })
			if causeOf(t, err) != test.want {
				t.Errorf("got %v, want cause %d", err, test.want)
			}
		})
	}
}

func TestGroupsOfALocalUser(t *testing.T) {
	fakeProgram(t, "id", "echo 65534 7100")
	got, err := Groups(&user.User{Username: "nobody", Uid: "65534", Gid: "65534"})
	if err != nil || !slices.Contains(got, 7100) {
		t.Errorf("got %v, %v, want the directory's group too", got, err)
	}

	fakeProgram(t, "id", "exec sleep 3600")
	got, err = Groups(&user.User{Username: "root", Uid: "0", Gid: "0"})
	if err != nil || !slices.Contains(got, 0) {
		t.Errorf("while the directory hangs, root has %v, %v", got, err)
	}
}

func TestClosedLogins(t *testing.T) {
	file := filepath.Join(t.TempDir(), "nologin")
	if err := os.WriteFile(file, []byte("Back at noon.\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		verb, user string
		expired    bool
		want       session.Cause
	}{
		{"shell", "kim", false, session.CauseLoginsClosed},
		{"files", "kim", false, session.CauseLoginsClosed},
		{"run", "kim", false, 0},
		{"run", "kim", true, session.CauseExpired},
		{"shell", "root", true, 0},
	} {
		err := checkLoginAllowed(session.Request{Verb: test.verb, OSUser: test.user}, test.expired, []string{file + ".missing", file})
		if causeOf(t, err) != test.want {
			t.Errorf("%+v: got %v", test, err)
		} else if test.want == session.CauseLoginsClosed && !strings.HasSuffix(err.Error(), `nologin: "Back at noon."`) {
			t.Errorf("the file is not quoted: %v", err)
		}
	}
}

func TestCommentIsNoUser(t *testing.T) {
	if row := findRow("#kim:x:1000:1000::/:/bin/sh\n", "#kim", passwdFields); row != nil {
		t.Errorf("got %q", row)
	}
}
