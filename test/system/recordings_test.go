//go:build linux

package system

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/releasetest"
	"warren/internal/testing/waittest"
)

type recorded struct {
	ID, Recording, Device, Customer, Kind, State string
	Complete, Locked                             bool
}

// recordPolicy lets admins do everything, with a grant's word for "record".
func recordPolicy(record string) string {
	return `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"], "record": ` + record + `}]}`
}

// appliesRecord applies recordPolicy once every machine has said its version.
func (o *daemon) appliesRecord(record string) {
	o.mesh.t.Helper()
	file := o.mesh.file("recording-policy", recordPolicy(record))
	until(o.mesh.t, timeout, "the policy has record", func() bool { return o.run("policy", "apply", file).Code == 0 })
}

// findsRecording waits until a search finds one recording in that state.
func (o *daemon) findsRecording(text, state string, selector ...string) (found recorded) {
	o.mesh.t.Helper()
	args := append([]string{"sessions", "recordings", "--search", text}, selector...)
	o.prints(`"state": "`+state+`"`, append([]string{"--json"}, args...)...)
	all := read[[]recorded](o, args...)
	if len(all) != 1 || all[0].Complete != (state == "complete") {
		o.mesh.t.Fatalf("%s finds %q in %+v", o.name, text, all)
	}
	return all[0]
}

// filesWith lists the files below a machine's state folder that hold a text.
func (o *daemon) filesWith(text string) (paths []string) {
	_ = filepath.WalkDir(o.dir, func(path string, entry fs.DirEntry, _ error) error {
		if entry != nil && entry.Type().IsRegular() {
			if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(text)) {
				paths = append(paths, path)
			}
		}
		return nil
	})
	return paths
}

// laneBytes is the size of a device's lane of recordings.
func (o *daemon) laneBytes() (size int64) {
	files, _ := filepath.Glob(filepath.Join(o.dir, "fleet", "outbox", "recordings", "*.seg"))
	for _, path := range files {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return size
}

func TestRecordingsOutlastControllersAndAKilledNode(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "asciinema", "script")
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna, kiosk := m.join(hq, "anna", "--role", "technician", "--admin"), m.join(hq, "kiosk")
	anna.appliesRecord(`"required"`)
	agree(t, hq, anna, kiosk)
	anna.must("ping", "kiosk")

	hq.crash()
	anna.must("shell", "kiosk", "-t", "--", "printf", `with%s\n`, "out a controller")
	talk := anna.talk("kiosk")
	talk.says("early words")
	for _, words := range []string{"later words", "last words"} {
		// A chunk takes up to a second, so the first growth may be that of the words before.
		before := kiosk.laneBytes()
		until(t, timeout, "a chunk is on disk", func() bool {
			talk.says(words)
			return kiosk.laneBytes() > before
		})
	}
	kiosk.crash()
	anna.refused(6, "controller", "sessions", "recordings")
	kiosk.up()
	hq.up()

	whole, killed := anna.findsRecording("without a controller", "complete"), anna.findsRecording("later words", "unfinished")
	file := filepath.Join(m.dir, "session.cast")
	if r := anna.run("sessions", "export", killed.ID, "--out", file); r.Code != 0 || !strings.Contains(r.Stderr, "not complete") {
		t.Errorf("the export of a killed node's recording gives %v", r)
	}
	// asciinema wants a terminal.
	played, err := exec.CommandContext(t.Context(), "script", "-qec", "asciinema play -i 0.1 "+file, "/dev/null").CombinedOutput()
	if err != nil || !strings.Contains(string(played), "early words\r\n") || !strings.Contains(string(played), "later words") {
		t.Errorf("asciinema plays %q: %v", played, err)
	}
	if files := slices.Concat(hq.filesWith("early words"), kiosk.filesWith("early words")); len(files) > 0 {
		t.Errorf("the output can be read in %q", files)
	}

	// A later admin gets the keys from an earlier one.
	ben := m.join(anna, "ben", "--role", "technician", "--admin")
	ben.findsRecording("without a controller", "complete")

	chunks, _ := filepath.Glob(filepath.Join(hq.dir, "fleet", "recordings", "*", whole.Recording+".chunks"))
	data, err := os.ReadFile(chunks[0])
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)-1] ^= 1
	if err := os.WriteFile(chunks[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
	anna.refused(5, "on hq was altered", "sessions", "export", whole.ID, "--out", file+"2")
	if _, err := os.Stat(file + "2"); err == nil {
		t.Error("an altered recording was written")
	}
	if r := anna.run("sessions", "recordings", "--search", "nowhere"); !strings.Contains(r.Stderr, "Not searched in full (altered): "+whole.ID[:8]) {
		t.Errorf("a search passes over an altered recording: %v", r)
	}
}

func TestADeviceSendsItsRecordingsToARestoredControllerAgain(t *testing.T) {
	s := newRestoreScenario(t)
	kiosk := s.join(s.hq, "kiosk")
	s.hq.appliesRecord(`"required"`)
	agree(t, s.hq, kiosk)
	s.hq.must("shell", "kiosk", "-t", "--", "printf", `evi%s\n`, "dence")
	s.hq.findsRecording("evidence", "complete")

	s.backUp() // it has no recordings
	s.restore()
	s.hq.up()
	s.hq.findsRecording("evidence", "complete")
}

func TestOpenSSHIsRecordedAndItsFileTransfersAreNot(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "ssh", "scp")
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	kiosk := m.join(hq, "kiosk")
	hq.appliesRecord(`"required"`)
	agree(t, hq, kiosk)
	hq.env = append(hq.env, "HOME="+m.dir, "XDG_CONFIG_HOME="+m.dir)
	config := m.file("ssh_config", hq.must("ssh-config"))
	openSSH := func(program string, args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), program, append([]string{"-F", config}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s %q: %v\n%s", program, args, err, out)
		}
		return string(out)
	}

	openSSH("scp", "kiosk:"+m.file("original", "content"), filepath.Join(m.dir, "copy"))
	for i, terminal := range []string{"-T", "-tt"} {
		// The quotes keep the search from finding the command line.
		command := fmt.Sprintf("echo answer '%d' >&2", i)
		if out := openSSH("ssh", terminal, "kiosk", command); !strings.Contains(out, "This session is recorded.") {
			t.Errorf("ssh %s prints %q", terminal, out)
		}
		hq.findsRecording(fmt.Sprint("answer ", i), "complete")
	}
	var kinds []string
	for _, r := range read[[]recorded](hq, "sessions", "recordings") {
		kinds = append(kinds, r.Kind)
	}
	if want := []string{"terminal", "command"}; !slices.Equal(kinds, want) {
		t.Errorf("the recordings are of the kinds %q, want %q", kinds, want)
	}
}

// smallLane starts the program with a disk of 64 KiB for its recordings.
const smallLane = `#!/bin/sh -e
exec unshare --mount sh -ec 'mkdir -p "$0"; mount -t tmpfs -o size=64k tmpfs "$0"; exec "$@"' %q %q "$@"
`

func TestAFullDiskStopsOnlyARequiredRecordingsSession(t *testing.T) {
	waittest.Long(t)
	needtest.Root(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	kiosk := m.join(hq, "kiosk")
	hq.appliesRecord(`"required"`)
	agree(t, hq, kiosk)
	kiosk.stop()
	lane := filepath.Join(kiosk.dir, "fleet", "outbox", "recordings")
	kiosk.exe = m.file("small-lane", fmt.Sprintf(smallLane, lane, m.exe))
	if err := os.Chmod(kiosk.exe, 0o700); err != nil {
		t.Fatal(err)
	}
	kiosk.up()
	kiosk.exe = ""
	hq.prints("first", "shell", "kiosk", "--", "echo", "first")

	const full = "the policy requires a recording, but the device's disk is full; try: free some space there"
	if r := hq.run("shell", "kiosk", "--", "sh", "-c", "sleep 3; head -c 200000 /dev/urandom; sleep 600"); r.Code == 0 || !strings.Contains(r.Stderr, full) {
		t.Errorf("a session that fills the disk ends with %d: %s", r.Code, r.Stderr)
	}
	hq.findsRecording("urandom", "cut")
	filler := fmt.Sprintf("/proc/%d/root%s/filler", kiosk.proc.PID(), lane)
	if os.WriteFile(filler, make([]byte, 64<<10), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	ran := filepath.Join(m.dir, "ran")
	until(t, timeout, "the last block of the lane is full too", func() bool {
		_ = os.Remove(ran)
		return strings.Contains(hq.run("shell", "kiosk", "--", "touch", ran).Stderr, full)
	})
	if r := hq.run("shell", "kiosk", "--", "touch", ran+"2"); !strings.Contains(r.Stderr, full) {
		t.Errorf("a session on a full disk gives %v", r)
	}
	if _, err := os.Stat(ran + "2"); err == nil {
		t.Error("the command has run without a recording")
	}

	hq.appliesRecord("true")
	agree(t, hq, kiosk)
	hq.prints("admitted", "shell", "kiosk", "--", "echo", "admitted")
	hq.prints("not recorded: the device's disk is full", "audit")
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	hq.must("shell", "kiosk", "--", "echo", "room again")
	hq.findsRecording("room again", "complete")
}

func TestARecordingBelongsToTheCustomerOfItsTime(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	till := m.join(hq, "till", "--customer", "acme")
	hq.appliesRecord("true")
	hq.must("customers", "add", "acme", "--yes")
	hq.must("customers", "add", "globex", "--yes")
	agree(t, hq, till)
	id := read[ticket](hq, "tickets", "open", "The printer jams", "--customer", "acme").ID
	hq.prints("for acme", "shell", "till", "--reason", id, "--", "echo", "work for acme")
	hq.must("device", "set", "till", "--customer", "globex", "--yes")
	agree(t, hq, till)
	hq.must("shell", "till", "--", "echo", "work for globex")

	first := hq.findsRecording("work for", "complete", "customer:acme")
	second := hq.findsRecording("work for", "complete", "customer:globex")
	if first.Customer != "acme" || second.Customer != "globex" {
		t.Errorf("the recordings are %+v and %+v", first, second)
	}
	hq.prints("shell session on till, recorded as "+first.ID[:8], "tickets", "show", id)

	hq.must("customers", "offboard", "acme", "--out", filepath.Join(m.dir, "acme"), "--yes")
	if left := read[[]recorded](hq, "sessions", "recordings", "till"); !slices.Equal(left, []recorded{second}) {
		t.Errorf("after acme has left there are %+v", left)
	}
	if files, _ := filepath.Glob(filepath.Join(hq.dir, "fleet", "recordings", "*", first.Recording+"*")); len(files) > 0 {
		t.Errorf("the controller still has %q", files)
	}
}

func TestOffboardingErasesNoRecordingThatItCannotSave(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	till := m.join(hq, "till", "--customer", "acme")
	hq.appliesRecord("true")
	hq.must("customers", "add", "acme", "--yes")
	agree(t, hq, till)
	hq.must("shell", "till", "--", "echo", "damaged later")
	damaged := hq.findsRecording("damaged later", "complete")
	hq.must("shell", "till", "--", "echo", "sound work")
	hq.findsRecording("sound work", "complete")
	files, _ := filepath.Glob(filepath.Join(hq.dir, "fleet", "recordings", "*", damaged.Recording+".chunks"))
	content, err := os.ReadFile(files[0])
	content[len(content)-1] ^= 1
	if err := errors.Join(err, os.WriteFile(files[0], content, 0o600)); err != nil {
		t.Fatal(err)
	}

	out := filepath.Join(m.dir, "former", "acme")
	if r := hq.run("customers", "offboard", "acme", "--out", out, "--yes"); r.Code != 5 || !strings.Contains(r.Stderr, "--discard-unsaved") {
		t.Fatalf("the offboarding gives %v", r)
	}
	hq.findsRecording("sound work", "complete")
	hq.must("customers", "offboard", "acme", "--out", out, "--yes", "--discard-unsaved")
	if saved := (&daemon{dir: filepath.Dir(out)}).filesWith("sound work"); len(saved) != 1 || strings.HasPrefix(saved[0], out+"/") {
		t.Errorf("the recording is in %q", saved)
	}
}

func TestAnUpgradedMeshKeepsRecordingsFor30DaysUntilThatIsChanged(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, releasetest.Previous)
	u.hq = u.found()
	u.to(u.hq)
	saysThirtyDays := func() bool { return strings.Contains(u.hq.run("storage", "show").Stderr, "deleted after 30 days") }
	until(t, timeout, "the earlier retention holds", saysThirtyDays)

	u.hq.must("storage", "apply", u.file("longer", "recordings: audit"), "--yes")
	until(t, timeout, "it has ended", func() bool { return !saysThirtyDays() })
	u.hq.must("storage", "reset", "--yes")
	if saysThirtyDays() {
		t.Error("a reset has brought the 30 days back")
	}
}
