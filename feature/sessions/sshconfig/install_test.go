//go:build unix

package sshconfig

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"

	"warren/node/fault"
)

func TestInstallKeepsLinkModeAndLineEndings(t *testing.T) {
	const own = "# caf\xe9\r\nHost nas\r\n  Port 2222"
	f := newFiles(t.TempDir())
	target := filepath.Join(f.Home, ".ssh", "dotfiles", "ssh")
	write(t, target, own)
	check(t, os.Chmod(target, 0o640))
	check(t, os.Symlink("dotfiles/ssh", f.UserConfig()))
	install := func(dryRun bool) (bool, error) { return f.Install("# mesh\n", dryRun) }
	installed := f.includeLine() + "\r\n" + own
	for i, step := range []struct {
		do              func(bool) (bool, error)
		dryRun, changed bool
		want            string
	}{
		{install, true, true, own},
		{f.Uninstall, false, false, own},
		{install, false, true, installed},
		{install, false, false, installed},
		{f.Uninstall, true, true, installed},
		{f.Uninstall, false, true, own},
		{f.Uninstall, false, false, own},
	} {
		changed, err := step.do(step.dryRun)
		check(t, err)
		info, err := os.Stat(target)
		check(t, err)
		if got := read(t, target); got != step.want || changed != step.changed || info.Mode() != 0o640 {
			t.Fatalf("step %d: %q, changed %v, mode %v", i, got, changed, info.Mode())
		}
	}
}

func TestMeshesKeepTheirOrderAndNames(t *testing.T) {
	first := newFiles(t.TempDir())
	second := filesIn(first.Home, filepath.Join(first.Home, ".config"), "/other")
	text, err := Config{Program: "/warren", State: "/state", HostKey: first.HostKey, Mesh: "home", Devices: []string{"web-1"}}.Text()
	check(t, err)
	for _, f := range []Files{first, second, first} {
		_, err := f.Install(map[Files]string{first: text}[f], false)
		check(t, err)
	}
	if got := read(t, first.UserConfig()); got != first.includeLine()+"\n"+second.includeLine()+"\n" {
		t.Error(got)
	}
	etc := t.TempDir()
	if a, b := first.readHostsFrom(etc+"/hosts", etc+"/ssh").Find("web-1"), second.readHostsFrom(etc+"/hosts", etc+"/ssh").Find("web-1"); a != "" || b != first.Included {
		t.Errorf("the first mesh finds web-1 in %q, the second in %q", a, b)
	}
}

func TestInstallRefusesWhatItWouldDamage(t *testing.T) {
	for want, prepare := range map[string]func(path string) error{
		"is not text":           func(path string) error { return os.WriteFile(path, []byte("\xff\xfeH\x00o\x00"), 0o600) },
		"is not a regular file": func(path string) error { return os.Mkdir(path, 0o700) },
		"does not exist":        func(path string) error { return os.Symlink("gone", path) },
	} {
		f := newFiles(t.TempDir())
		check(t, os.Mkdir(filepath.Dir(f.UserConfig()), 0o700))
		check(t, prepare(f.UserConfig()))
		if _, err := f.Install("", false); !strings.Contains(fault.Format(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestHostKeyIsCreatedOnce(t *testing.T) {
	path := newFiles(t.TempDir()).HostKey
	keys, errs := make([]ssh.Signer, 8), make([]error, 8)
	var wg sync.WaitGroup
	for i := range keys {
		wg.Go(func() { keys[i], errs[i] = EnsureHostKey(path) })
	}
	wg.Wait()
	for i, key := range keys {
		check(t, errs[i])
		if public := string(ssh.MarshalAuthorizedKey(key.PublicKey())); read(t, KnownHostsPath(path)) != "warren "+public+"*,!*:* "+public {
			t.Error("a caller got a key that is not in known_hosts")
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("the key is not private: %v, %v", info, err)
	}
	write(t, path, "damaged")
	if _, err := EnsureHostKey(path); fault.KindOf(err) != fault.Invalid || read(t, path) != "damaged" {
		t.Errorf("a damaged key: %v", err)
	}
}

func FuzzInclude(f *testing.F) {
	files := newFiles("/home/an na")
	for _, seed := range []string{"", "Host a\r\n", "\ufeffHost='a \"b", "Include /warren/ssh/1.conf", "Host a\n" + files.includeLine()} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		once := files.withInclude(text)
		if files.withInclude(once) != once || !strings.Contains(once, files.includeLine()) {
			t.Errorf("installed: %q, and again: %q", once, files.withInclude(once))
		}
		if got, want := files.withoutInclude(once), files.withoutInclude(text); got != want {
			t.Errorf("uninstalled: %q, want %q", got, want)
		}
	})
}
