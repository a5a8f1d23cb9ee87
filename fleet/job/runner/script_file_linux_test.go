package runner

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"warren/fleet/job"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

func (m *machine) says(j *job.Job) string {
	m.t.Helper()
	res := m.follow(j)
	return strings.TrimSpace(string(res.GetStdout()) + string(res.GetStderr()))
}

// removed waits, since a process that another test has just forked may hold the lock.
func (m *machine) removed(path string) {
	m.t.Helper()
	waittest.Until(m.t, "the removal of "+path, func() bool {
		m.removeUnusedScripts()
		_, err := os.Lstat(path)
		return os.IsNotExist(err)
	})
}

func TestScriptsRunAsTheyDoByHand(t *testing.T) {
	t.Parallel()
	const pool = `#!/usr/bin/env python3
import multiprocessing
def double(n): return 2 * n
if __name__ == "__main__":
    with multiprocessing.get_context("spawn").Pool(1) as pool: print(pool.map_async(double, [21]).get(60)[0])
`
	for _, c := range []struct{ needs, name, text, want string }{
		{"node", "", "#!/usr/bin/env node\nconsole.log(6 * 7)", "42"},
		{"node", "a.mjs", "#!/usr/bin/env node\nimport path from 'node:path'\nconsole.log(path.basename(process.argv[1]))", "a.mjs"},
		{"python3", "work.py", pool, "42"},
		{"flock", "a.sh", "#!/bin/sh\n" + `[ "$1" ] || exec flock -n "$0" "$0" locked; echo "$1"`, "locked"},
		{"sh", "tidy@3.sh", `basename "$0"`, "tidy.sh"},
		{"sh", "../a.sh", `basename "$0"`, "script"},
		{"sh", "stop nginx", "# stop nginx\n" + `basename "$0"`, "script"},
	} {
		t.Run(c.needs, func(t *testing.T) {
			needtest.Programs(t, c.needs)
			m := newMachine(t)
			m.equal(m.says(m.sign(c.text, script(c.name))), c.want)
			m.removed(filepath.Join(m.cfg.Dir, "scripts"))
		})
	}
}

func TestRunsOfOneScriptCanLockEachOtherOut(t *testing.T) {
	m := newMachine(t)
	const text = `exec 9<"$0"; flock -n 9 || { echo busy; exit; }; ` + untilGo + `wc -l <"$0"`
	first := m.sign(text)
	m.hand(first, 0)
	m.await("started")
	m.restart()
	m.equal(m.says(m.sign(text)), "busy")
	m.write("go", "")
	m.equal(m.says(first), "0")
	m.removed(filepath.Join(m.cfg.Dir, "scripts"))
}

func TestWhatAScriptSavesBesideItselfStays(t *testing.T) {
	m := newMachine(t)
	const text = `echo >>"$0.count"; wc -l <"$0.count"; echo 'echo changed' >"$0.new"; mv "$0.new" "$0"`
	m.equal(m.says(m.sign(text))+m.says(m.sign(text)), "12")
}

func TestAnotherUsersScriptIsTheirsAlone(t *testing.T) {
	needtest.Root(t)
	m := newMachine(t)
	path, modes, _ := strings.Cut(m.says(m.sign(`echo "$0"; stat -c '%u %a' "$0" "${0%/*}"`, func(d *job.Draft) { d.Manifest.User = "nobody" })), "\n")
	m.equal(modes, "65534 700\n65534 700")
	m.removed(filepath.Dir(path))
}

func TestAScriptRunsFromMemoryWhereTheDiskIsFull(t *testing.T) {
	m := newMachine(t, func(r *Runner) { r.cfg.Files = func(func() error) error { return syscall.ENOSPC } })
	m.equal(m.says(m.sign(`echo "$0"`)), programPath)
}
