//go:build linux

package system

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/waittest"
)

// The leader dies while the canary runs. The next one learns how that ended, and
// hands the job to the others.
func TestARolloutOutlivesItsLeader(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	controllers := map[string]*daemon{"hq": hq}
	for _, o := range m.grow(hq, "hq-2", "hq-3") {
		controllers[o.name] = o
	}
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	for _, name := range []string{"till-1", "till-2", "till-3"} {
		agree(t, hq, anna, m.join(hq, name, "--tag", "till"))
	}
	dir := t.TempDir()
	started := func() string {
		text, _ := os.ReadFile(filepath.Join(dir, "started"))
		return strings.Join(strings.Fields(string(text)), " ")
	}
	anna.must("job", "create", "tag:till", "--name", "roll", "--canary", "1", "--parallel", "1", "--when-online", "--param", "DIR="+dir, "--",
		"sh", "-c", `echo $WARREN_DEVICE >>"$DIR/started"; until [ -e "$DIR/go" ] || [ ! -d "$DIR" ]; do sleep 0.1; done`)
	until(t, timeout, "the canary runs", func() bool { return started() != "" })
	var old string
	until(t, timeout, "the leader is known", func() bool { old = anna.leader(); return old != "" })
	controllers[old].crash()
	until(t, timeout, "another leads", func() bool { next := anna.leader(); return next != "" && next != old })
	canary := started()
	if strings.Contains(canary, " ") {
		t.Errorf("%s have started before the canary has ended", canary)
	}
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	until(t, timeout, "the job is done", func() bool {
		return strings.Contains(anna.run("job", "show", "roll", "--json").Stdout, `"done": 3`)
	})
	for _, name := range []string{"till-1", "till-2", "till-3"} {
		if n := strings.Count(started(), name); n != 1 {
			t.Errorf("%s has started it %d times: %s", name, n, started())
		}
	}
}
