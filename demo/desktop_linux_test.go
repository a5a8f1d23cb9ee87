package demo

import (
	"os/user"
	"strings"
	"testing"
)

// TestDesktopUser: nobody's desktop is root's, whoever runs the demo.
func TestDesktopUser(t *testing.T) {
	for _, sudo := range []string{"", "root", "no-such-user-here"} {
		t.Setenv("SUDO_USER", sudo)
		if u, err := user.Lookup(desktopUser()); err != nil || u.Uid == "0" {
			t.Errorf("after sudo by %q: %+v, %v", sudo, u, err)
		}
	}
}

// TestNoDesktop: where there can be no desktop, the demo says what to install.
func TestNoDesktop(t *testing.T) {
	t.Setenv("DISPLAY", "")
	t.Setenv("PATH", t.TempDir())
	if err := NoDesktop(); err == nil || !strings.Contains(err.Error(), "apt install xvfb openbox") {
		t.Errorf("it says %v", err)
	}
}
