package console

import (
	"os/user"
	"testing"

	"warren/node/platform"
)

// On Windows a local user's number is no SID, and the name has a domain before it.
func TestAPageWorksUnderItsLocalUsersName(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("SUDO_UID", "")
	w := newWorld(t, true)
	for uid, want := range map[int]string{platform.CallerUID(): platform.LoginName(me), 0: "root"} {
		l := w.console.newLease(tokenClaims{uid: uid}, uid, nil)
		if got, err := l.remoteUser(t.Context(), "", "elsewhere", "shell"); got != want || err != nil {
			t.Errorf("user %d works as %q, %v; want %q", uid, got, err, want)
		}
	}
}
