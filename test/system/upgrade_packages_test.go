//go:build unix

package system

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"warren/fleet/update/updatetest"
)

// publishesPackages waits for the controllers, and for no other member. Invites work meanwhile.
func (u *upgrade) publishesPackages() {
	u.t.Helper()
	if !u.runs(u.anna) {
		return
	}
	deb := filepath.Join(u.t.TempDir(), "warren.deb")
	if err := os.WriteFile(deb, updatetest.Deb("1.2.0", "amd64", "program"), 0o600); err != nil {
		u.t.Fatal(err)
	}
	early := slices.ContainsFunc(u.controllers, func(o *daemon) bool { return !u.runs(o) })
	until(u.t, timeout, "anna publishes, or is told which controller to upgrade", func() bool {
		r := u.anna.run("update", "--publish", "--", deb)
		if early {
			return r.Code == 6 && strings.Contains(r.Stderr, "try: upgrade hq")
		}
		return r.Code == 0
	})
	want := "sha256sum"
	if early {
		want = "update --publish"
	}
	if r := u.anna.run("invite"); r.Code != 0 || !strings.Contains(r.Stderr, want) {
		u.t.Errorf("the invite lacks %q: %v", want, r)
	}
}
