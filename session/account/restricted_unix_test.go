//go:build unix

package account

import (
	"testing"
)

func TestOnlyOrdinaryShellsAndRootAreUnrestricted(t *testing.T) {
	for shell, want := range map[string]bool{"/bin/sh": false, "/opt/missing/zsh": false, "/bin/rbash": true, "/usr/local/bin/menu": true} {
		if got := (Account{Name: "kim", Shell: shell}).Restricted(); got != want {
			t.Errorf("%s is restricted: %v", shell, got)
		}
	}
	if (Account{Name: "root", Shell: "/bin/rbash"}).Restricted() {
		t.Error("root is restricted")
	}
}
