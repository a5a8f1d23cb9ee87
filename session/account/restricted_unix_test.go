//go:build unix

package account

import (
	"os/exec"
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

func TestShellLineKeepsEveryWord(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "sh", "-c", ShellLine("printf", "[%s]", "", "a b", "it's", "a$(id)b", "*", "x\ny")).Output()
	if want := "[][a b][it's][a$(id)b][*][x\ny]"; string(out) != want {
		t.Errorf("got %q and %v, want %q", out, err, want)
	}
}
