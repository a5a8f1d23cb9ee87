//go:build linux

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"warren/internal/testing/releasetest"
	"warren/internal/testing/waittest"
)

// endlessWork is a command that runs until it is ended, so that its process shows whether a
// machine still holds the job.
type endlessWork struct {
	t   *testing.T
	dir string
}

// appendTo adds the command to the words of a verb.
func (w endlessWork) appendTo(verb ...string) []string {
	return append(verb, "--timeout", "1h", "--param", "DIR="+w.dir, "--", "sh", "-c", `echo $$ >"$DIR/pid"; while [ -d "$DIR" ]; do sleep 1; done`)
}

func startEndlessCheck(by *daemon, device, name string) endlessWork {
	w := endlessWork{by.mesh.t, by.mesh.t.TempDir()}
	by.must(w.appendTo("job", "create", device, "--name", name, "--check", "1h")...)
	until(w.t, timeout, "the check runs", w.isRunning)
	return w
}

func startEndlessRun(by *daemon, device string) endlessWork {
	w := endlessWork{by.mesh.t, by.mesh.t.TempDir()}
	cmd := by.command(w.t.Context(), w.appendTo("run", device)...)
	if err := cmd.Start(); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = cmd.Wait() })
	until(w.t, timeout, "the direct run has begun", w.isRunning)
	return w
}

func (w endlessWork) readPID() int {
	text, _ := os.ReadFile(filepath.Join(w.dir, "pid"))
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid
}

func (w endlessWork) isRunning() bool {
	pid := w.readPID()
	return pid > 0 && syscall.Kill(pid, 0) == nil
}

func (w endlessWork) awaitEnd() {
	w.t.Helper()
	until(w.t, timeout, "the work has ended", func() bool { return !w.isRunning() })
}

// copyForRollback copies a stopped machine's folder, and returns what puts the copy back.
func copyForRollback(o *daemon) (rollBack func()) {
	t := o.mesh.t
	if out, err := exec.CommandContext(t.Context(), "cp", "-a", o.dir, o.dir+".copy").CombinedOutput(); err != nil {
		t.Fatalf("copy the folder: %v\n%s", err, out)
	}
	return func() {
		if err := os.RemoveAll(o.dir); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(o.dir+".copy", o.dir); err != nil {
			t.Fatal(err)
		}
	}
}

func awaitJobOutput(o *daemon, words string, args ...string) {
	o.mesh.t.Helper()
	until(o.mesh.t, timeout, "job "+strings.Join(args, " ")+" says "+words, func() bool {
		r := o.run(append([]string{"job"}, args...)...)
		return strings.Contains(r.Stdout+r.Stderr, words)
	})
}

func TestARolledBackMachineStopsACancelledCheck(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	device := m.join(hq, "till")
	agree(t, hq, device)
	check := startEndlessCheck(hq, "till", "watch")

	device.stop()
	rollBack := copyForRollback(device)
	device.up()
	until(t, timeout, "the check runs again", check.isRunning)
	hq.must("job", "cancel", "watch")
	check.awaitEnd()
	awaitJobOutput(hq, `"cancelled": 1`, "show", "watch", "--json")

	cancelled := check.readPID()
	device.crash() // which gossip has no time to notice
	rollBack()
	_ = hq.proc.Signal(syscall.SIGSTOP) // so that the check is seen before it is ended
	device.up()
	until(t, timeout, "the check has come back", func() bool { return check.readPID() != cancelled && check.readPID() > 0 })
	_ = hq.proc.Signal(syscall.SIGCONT)
	check.awaitEnd()
	hq.must("job", "cancel", "watch")
}

func TestARestoredControllerWithdrawsLaterJobs(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	m.at("older").exe = meshOf(t, releasetest.Previous).exe
	older := m.join(hq, "older")
	agree(t, hq, anna, older, m.join(hq, "till"))
	kept := startEndlessCheck(hq, "till", "kept")
	regretted := startEndlessCheck(hq, "till", "regretted")

	pass, file := filepath.Join(m.dir, "pass"), filepath.Join(m.dir, "mesh.age")
	if err := os.WriteFile(pass, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	hq.must("backup", "--passphrase-file", pass, file)

	hq.must("job", "cancel", "regretted")
	regretted.awaitEnd()
	later := startEndlessCheck(hq, "till", "later")
	hq.must("job", "create", "till", "--name", "yearly", "--every", "0 3 29 2 *", "--", "true")
	awaitJobOutput(hq, `"scheduled": 1`, "show", "yearly", "--json")
	hq.must("job", "create", "older", "--name", "steady", "--check", "10s", "--", "true")
	awaitJobOutput(hq, `"done": 1`, "show", "steady", "--json")

	hq.crash()
	if err := os.RemoveAll(hq.dir); err != nil {
		t.Fatal(err)
	}
	direct := startEndlessRun(anna, "till")
	hq.must("restore", "--passphrase-file", pass, file, "--yes")
	hq.up()

	later.awaitEnd()
	for _, words := range []string{`"later" (from till)`, `"yearly" (from till)`, `"steady" (from older)`} {
		awaitJobOutput(hq, words, "list")
	}
	awaitJobOutput(hq, `"state": "stopped"`, "show", "regretted", "--json")
	if !kept.isRunning() || !direct.isRunning() || regretted.isRunning() {
		t.Errorf("running: the kept check %t, the direct run %t, the cancelled check %t", kept.isRunning(), direct.isRunning(), regretted.isRunning())
	}

	until(t, timeout, "hq takes changes", func() bool { return hq.run("invite").Code == 0 })
	hq.must("job", "again", "regretted", "--yes")
	until(t, timeout, "the cancelled check runs as a new job", regretted.isRunning)
}
