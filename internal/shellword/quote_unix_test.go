//go:build unix

package shellword

import (
	"os/exec"
	"testing"
)

func TestAShellGetsEveryWord(t *testing.T) {
	line := POSIX("printf", "[%s]", "", "a b", "it's", "a$(id)b", "*", "x\ny")
	out, err := exec.CommandContext(t.Context(), "sh", "-c", line).Output()
	if want := "[][a b][it's][a$(id)b][*][x\ny]"; string(out) != want {
		t.Errorf("got %q and %v, want %q", out, err, want)
	}
}
