package gate

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

func TestEveryStageRunsAndTheSummaryNamesEveryFailure(t *testing.T) {
	got := run(t, script(t, "stages.sh",
		"echo 'FAIL: check: format'; exit 1",
		"echo 'FLAKY warren/node.TestWatch'",
		"echo '=== FAIL: node TestViewFollows'; exit 1"))
	got.failed()
	_, got.output, _ = strings.Cut(got.output, "== summary")
	got.says("\nFAIL: check: format\n")
	got.says("\n=== FAIL: node TestViewFollows\n")
	got.says("\nFLAKY warren/node.TestWatch\n")
	got.says("\npassed ")
	if n := strings.Count(got.output, "\nFAILED "); n != 2 {
		t.Errorf("%d stages failed, want 2: %q", n, got.output)
	}
	run(t, script(t, "stages.sh", "true", "true")).passed()
}

func TestTooLittleDiskIsSaid(t *testing.T) {
	got := run(t, script(t, "disk.sh", "1000000000"))
	got.failed()
	got.says("GB free, and the run needs 1000000000; try: ")
	run(t, script(t, "disk.sh", "0")).passed()
}

func TestAptWaitsForALockThatAnotherProgramHolds(t *testing.T) {
	needtest.Programs(t, "apt-get")
	// This apt has no sources, and touches nothing outside its folder.
	dir := t.TempDir()
	config := filepath.Join(dir, "apt.conf")
	must(t, os.WriteFile(config, fmt.Appendf(nil, "Dir %q;\nDir::State::lists %[1]q;\nDir::State::status \"/dev/null\";\nDir::Cache %[1]q;\n", dir), 0o600))
	lock, err := os.Create(filepath.Join(dir, "lock"))
	must(t, err)
	defer lock.Close()
	must(t, syscall.FcntlFlock(lock.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}))

	cmd := script(t, "apt-get.sh", "update")
	cmd.Env = append(cmd.Environ(), "APT_CONFIG="+config)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	waited := false
	for lines := bufio.NewScanner(output); !waited && lines.Scan(); {
		waited = strings.HasPrefix(lines.Text(), "setup: waiting")
	}
	lock.Close()
	rest, _ := io.ReadAll(output) // only for the message
	if err := cmd.Wait(); err != nil || !waited {
		t.Errorf("waited: %v, ended with %v: %s", waited, err, rest)
	}

	cmd = script(t, "apt-get.sh", "no-such-verb")
	cmd.Env = append(cmd.Environ(), "APT_CONFIG="+config)
	run(t, cmd).failed()
}

func TestANewFileOfTheConsoleIsLintedAndNoOlderOne(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, inRepository(t, "web/app/node_modules/.bin/oxlint"))
	path := inRepository(t, "web/app/test/lint-sample.ts")
	must(t, os.WriteFile(path, []byte("export function forget(): void {\n\tfetch(\"/\");\n}\n"), 0o600))
	t.Cleanup(func() { must(t, os.Remove(path)) })
	got := run(t, script(t, "lint-console.sh"))
	got.failed()
	got.says("test/lint-sample.ts:2:2")
	got.says("no-floating-promises")
	got.says("\n1 problem\n")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
