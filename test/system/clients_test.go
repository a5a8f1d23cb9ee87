//go:build linux

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"warren/internal/testing/waittest"
)

// test/clients has the clients, and what they do.
func TestPublicClients(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	dir := t.TempDir()
	run := func(program string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", program, err, out)
		}
	}
	m := newMesh(t)
	m.check(os.CopyFS(dir, os.DirFS("../clients")))
	run("npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts")

	hq := m.found()
	m.join(hq, "web")
	bot := m.joinServiceAccount(hq, "bot", "--on", "*", "--monitor", "read")
	bot.prints("web", "query", `warren_up{device="web"}`)
	bot.prints("web", "devices", "size(device.packages) > 0")

	m.check(os.WriteFile(filepath.Join(dir, "openapi.json"), []byte(bot.must("api", "schema")), 0o600))
	run("node_modules/.bin/openapi-typescript", "openapi.json", "--output", "api.ts")
	run("node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "clients.ts")
	run("node", "clients.js", bot.url, bot.token, "web", os.Getenv("WARREN_TEST_BINARY"), bot.dir)

	if open := read[[]struct{ Reason string }](hq, "pending", "--requests"); len(open) != 2 {
		t.Errorf("the assistants have proposed %v", open)
	}
}
