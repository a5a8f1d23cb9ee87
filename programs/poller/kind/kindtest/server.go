package kindtest

import (
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
)

// FreeAddress returns a loopback address with a port on which nothing listens, by TCP or by UDP.
func FreeAddress(t testing.TB) string { return porttest.Address(t) }

// Serve runs a program until the test ends, and returns when it accepts connections at address.
func Serve(t *testing.T, address, program string, args ...string) {
	t.Helper()
	needtest.Programs(t, program)
	if _, err := exec.LookPath(program); err != nil {
		program = "/usr/sbin/" + program
	}

	output, err := os.Create(t.TempDir() + "/output")
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()

	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			printed, _ := os.ReadFile(output.Name())
			t.Logf("%s said:\n%s", program, printed)
		}
	})

	waittest.Until(t, program+" listens", func() bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
}
