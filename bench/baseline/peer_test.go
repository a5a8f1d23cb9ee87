package baseline

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
)

// TestSSH logs in and runs a command.
func TestSSH(t *testing.T) {
	needtest.Programs(t, "sshd", "ssh")
	whoami, err := exec.CommandContext(t.Context(), "id", "-un").Output()
	if err != nil {
		t.Fatal(err)
	}
	s, err := NewSSH(t.Context(), t.TempDir(), netip.MustParseAddrPort(porttest.Address(t)), strings.TrimSpace(string(whoami)))
	if err != nil {
		t.Fatal(err)
	}
	server := exec.CommandContext(t.Context(), s.Server[0], s.Server[1:]...)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Wait() }()
	defer func() { _ = server.Process.Kill() }()
	for deadline := time.Now().Add(waittest.Patience); ; time.Sleep(20 * time.Millisecond) {
		out, err := exec.CommandContext(t.Context(), s.Client[0], append(s.Client[1:], "echo", "$HOME")...).CombinedOutput()
		if err == nil {
			if !strings.HasSuffix(strings.TrimSpace(string(out)), "/home") {
				t.Errorf("home is %q, not the empty one", out)
			}
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%v: %s", err, out)
		}
	}
}
