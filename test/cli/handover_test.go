//go:build linux || darwin

package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// The questions of init and join, as patterns.
const (
	askedName       = `Your own name in mesh \S+ \[\S+\] `
	askedPassphrase = `Passphrase \(Enter for none\): `
	askedAgain      = `Repeat the passphrase: `
	askedFile       = `File for the recovery key\? \[\S+\] `
	askedSaved      = `Have you saved the recovery key\?.* \[y/N\] `
	askedUnlock     = `Unlock your key\.\nPassphrase: `
)

// reply waits until the screen ends in a pattern, and types a line.
func (o *screen) reply(t *testing.T, pattern, line string) {
	t.Helper()
	asked := regexp.MustCompile(pattern + "$")
	o.until(t, pattern, asked.MatchString)
	if strings.HasSuffix(pattern, ": ") { // a passphrase, which is read without an echo
		waittest.Until(t, "the echo is off", func() bool {
			state, err := unix.IoctlGetTermios(int(o.file.Fd()), getTermios)
			return err == nil && state.Lflag&unix.ECHO == 0
		})
	}
	o.types(t, line+"\n")
}

// run runs a command on a terminal, answers pairs of patterns and lines, and returns the screen.
func (r *reader) run(machine, line string, replies ...string) string {
	r.t.Helper()
	o := r.open(machine, line)
	for i := 0; i < len(replies); i += 2 {
		o.reply(r.t, replies[i], replies[i+1])
	}
	o.ends(r.t)
	return o.text()
}

func newReader(t *testing.T) *reader {
	t.Helper()
	return &reader{t: t, dir: shortDir(t), ports: map[string]int{}}
}

func (r *reader) has(path string) bool {
	_, err := os.Lstat(filepath.Join(r.dir, path))
	return err == nil
}

func TestInitAndJoinHandTheKeysOver(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.write(filepath.Join(r.dir, "recovery-home.txt"), "of an earlier mesh", 0o600)
	if err := os.Symlink("hq", filepath.Join(r.dir, "link")); err != nil {
		t.Fatal(err)
	}

	o := r.open("hq", "warren init --name home --node hq")
	o.reply(t, askedName, "Anna B.")
	o.reply(t, `only letters.*\n`+askedName, "Anna")
	o.reply(t, askedPassphrase, "short")
	o.reply(t, `8 characters.*\n`+askedPassphrase, "correct horse")
	o.reply(t, askedAgain, "correct house")
	o.reply(t, `differ.\n`+askedPassphrase, "correct horse")
	o.reply(t, askedAgain, "correct horse")
	o.reply(t, askedFile, "recovery-home.txt")
	o.reply(t, `already exists.*\n`+askedFile, "link/key.txt")
	o.reply(t, `must not stay.*\n`+askedFile, "nowhere/key.txt")
	o.reply(t, `cannot be used.*\n`+askedFile, "")
	o.until(t, "the confirmation", regexp.MustCompile(askedSaved).MatchString)
	if !r.has("hq/recovery.txt") {
		t.Error("the copy was deleted before the confirmation")
	}
	o.reply(t, askedSaved, "y")
	o.ends(t)
	if info, err := os.Stat(filepath.Join(r.dir, "recovery-home-2.txt")); err != nil || info.Mode() != 0o600 || r.has("hq/recovery.txt") {
		t.Fatalf("the file: %v, %v; the copy is left: %v\n%s", info, err, r.has("hq/recovery.txt"), o.text())
	}

	// The node starts beside the locked key, and the file that was handed over resets the passphrase.
	r.does("hq", "warren up")
	link := regexp.MustCompile(`warren://join#[\w.-]+`).FindString(r.run("hq", "warren invite --role technician --admin", askedUnlock, "correct horse"))
	if shown := r.run("hq", "warren technicians"); !regexp.MustCompile(`anna .* set`).MatchString(shown) {
		t.Errorf("the first admin:\n%s", shown)
	}
	r.write(filepath.Join(r.dir, "next"), "battery staple\n", 0o600)
	const reset = "warren technicians passphrase --secret-file next --recovery-key recovery-home-2.txt"
	r.run("hq", reset)

	// So it does for an admin who sets one while joining.
	joining := r.open("laptop", "warren join --name laptop --person ben '"+link+"'")
	joining.answer(t)
	joining.reply(t, askedPassphrase, "ben's own words")
	joining.reply(t, askedAgain, "ben's own words")
	joining.until(t, "the six words", regexp.MustCompile("Waiting for approval").MatchString)
	for _, file := range []string{"laptop/technician.key", "laptop/technician.key.prev"} {
		if text, _ := os.ReadFile(filepath.Join(r.dir, file)); !strings.Contains(string(text), `"passphrase"`) {
			t.Errorf("%s is not encrypted", file)
		}
	}
	r.run("hq", "warren approve laptop --yes")
	joining.ends(t)
	r.does("laptop", "warren up")
	r.run("laptop", reset)
}

func TestInitKeepsItsCopyUntilItIsConfirmed(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	for machine, keys := range map[string]string{"no": "n\n", "enter": "\n", "ctrl-c": "\x03", "ctrl-d": "\x04"} {
		o := r.open(machine, "warren init --name "+machine+" --person anna")
		o.reply(t, askedPassphrase, "")
		o.reply(t, askedFile, "~")
		o.until(t, "the confirmation", regexp.MustCompile(askedSaved).MatchString)
		o.types(t, keys)
		if err := o.wait(t); err != nil && machine != "ctrl-c" {
			t.Error(err)
		}
		if !r.has(machine+"/recovery.txt") || !r.has("recovery-"+machine+".txt") {
			t.Errorf("after %s a copy is missing:\n%s", machine, o.text())
		}
	}

	if shown := r.run("script", "warren init --name home --yes"); !strings.Contains(shown, "technician owner") || !r.has("script/recovery.txt") {
		t.Errorf("with --yes:\n%s", shown)
	}
	r.run("quiet", "warren init --name home >log 2>&1")
	if !r.has("quiet/recovery.txt") {
		t.Error("a script whose questions nobody would see has no recovery key")
	}
}

func TestCtrlCEndsTheQuestionsOfUp(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	o := r.open("hq", "warren up --init home --loopback")
	o.until(t, "the first question", regexp.MustCompile(askedName).MatchString)
	o.types(t, "\x03")

	if err := o.wait(t); err == nil || errors.Is(err, context.DeadlineExceeded) || r.has("hq/technician.key") {
		t.Errorf("it ends with %v:\n%s", err, o.text())
	}
}

func TestInitGivesTheFileToWhoCalledSudo(t *testing.T) {
	t.Parallel()
	needtest.Root(t)
	r := newReader(t)
	r.run("hq", "env SUDO_UID=4711 SUDO_GID=4712 warren init --name home --person anna", askedPassphrase, "", askedFile, "key.txt", askedSaved, "y")

	info, err := os.Stat(filepath.Join(r.dir, "key.txt"))
	if err != nil {
		t.Fatal(err)
	}
	if owner, _ := info.Sys().(*syscall.Stat_t); owner.Uid != 4711 || owner.Gid != 4712 || info.Mode() != 0o600 {
		t.Errorf("the file belongs to %d:%d, with mode %s", owner.Uid, owner.Gid, info.Mode())
	}
}
