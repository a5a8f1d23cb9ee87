//go:build unix

package sshconfig

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/node/fault"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(t, os.WriteFile(path, []byte(text), 0o600))
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

func newFiles(home string) Files { return filesIn(home, filepath.Join(home, ".config"), "/state") }

// installFake installs a configuration whose program is a fake: it prints its
// arguments, and matches the name "late".
func installFake(t *testing.T, folder string, devices ...string) (Files, Config) {
	t.Helper()
	f := newFiles(filepath.Join(t.TempDir(), folder))
	c := Config{Program: filepath.Join(f.Home, "fake"), State: f.Home, HostKey: f.HostKey, Mesh: "home", Devices: devices}
	write(t, c.Program, "#!/bin/sh\nprintf '<%s>' \"$@\" >&2\ntest \"$5\" = late\n")
	check(t, os.Chmod(c.Program, 0o700))
	text, err := c.Text()
	check(t, err)
	write(t, f.UserConfig(), "User anna\nProxyCommand false\n") // so that ssh never dials
	_, err = f.Install(text, false)
	check(t, err)
	return f, c
}

// runSSH returns what OpenSSH prints; no connection can succeed.
func runSSH(t *testing.T, f Files, args ...string) string {
	t.Helper()
	needtest.Programs(t, "ssh")
	out, err := exec.CommandContext(t.Context(), "ssh", append([]string{"-F", f.UserConfig()}, args...)...).CombinedOutput()
	if len(out) == 0 {
		t.Fatalf("ssh printed nothing: %v", err)
	}
	return string(out)
}

func TestOddPathsReachTheProgram(t *testing.T) {
	for _, folder := range []string{"plain", "my files", "100%h", "o'brien", "a$b;c #d=[e]*", "jürgen"} {
		f, c := installFake(t, folder, "web-1")
		hosts := []string{"web-1", "any.home.internal"}
		if folder != "o'brien" {
			hosts = append(hosts, "late")
		}
		for _, host := range hosts {
			want := fmt.Sprintf("<--state><%s><proxy><--host-key><%s><--port><22><--><%s>", c.State, c.HostKey, host)
			if got := runSSH(t, f, host); !strings.Contains(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		if got := runSSH(t, f, "-G", "web-1"); !strings.Contains(got, "userknownhostsfile "+acceptedHostsPath(f.HostKey)+" "+KnownHostsPath(f.HostKey)+" ") {
			t.Errorf("%s: wrong known_hosts file in:\n%s", folder, got)
		}
	}
}

func TestOtherHostsKeepTheirSettings(t *testing.T) {
	f, _ := installFake(t, "home", "web-1")
	bare := newFiles(t.TempDir())
	write(t, bare.UserConfig(), f.withoutInclude(read(t, f.UserConfig())))
	for host, asked := range map[string]bool{"git.example": false, "::1": false, "web-1.other.internal": false, "o'brien": false, "nas": true, "*": true} {
		want := runSSH(t, bare, "-TG", host)
		if asked {
			want = fmt.Sprintf("<--state><%s><ssh-config><--match><%s>", f.Home, host) + want
		}
		if got := runSSH(t, f, "-TG", host); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", host, got, want)
		}
	}
}

func TestListedDevicesNeedNoLookup(t *testing.T) {
	var devices []string
	for i := range 10000 {
		devices = append(devices, fmt.Sprint("kiosk-", i))
	}
	f, _ := installFake(t, "home", devices...)
	if got := runSSH(t, f, "-G", "Kiosk-9999"); strings.Contains(got, "<--match>") || !strings.Contains(got, "proxy --host-key") {
		t.Error(got)
	}
}

func TestTextRefusesWhatItCannotQuote(t *testing.T) {
	for _, c := range []Config{
		{Mesh: "home", State: "/a\nHost *"},
		{Mesh: "home", Program: `/a"b`},
		{Mesh: "home", HostKey: "/${HOME}"},
		{Mesh: "home", Devices: []string{"git.example"}},
		{Mesh: "*"},
	} {
		if _, err := c.Text(); fault.KindOf(err) != fault.Invalid {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestAdoptedHostsKeepTheirOwnKeys(t *testing.T) {
	f, _ := installFake(t, "plain")
	const host = "nas.paris.home.internal"
	for target, user := range map[string]string{host: "anna", "admin@" + host: "admin"} {
		if got := runSSH(t, f, target); !strings.Contains(got, "<proxy><--user><"+user+"><--port><22><--><"+host+">") {
			t.Errorf("%s: %s", target, got)
		}
	}
	if got := runSSH(t, f, "-G", host); strings.Contains(got, "hostkeyalias") || strings.Contains(got, KnownHostsPath(f.HostKey)) {
		t.Errorf("the host is expected to have warren's key:\n%s", got)
	}
}

func TestPortsReachTheProgram(t *testing.T) {
	for own, want := range map[string]string{
		"Host web-1 *.internal\nPort 2200\n": "2200", "Port 2200\n": "22", "Host *\nHostKeyAlias x\nPort 2200\n": "22", "Match all\nPort 2200\n": "22",
	} {
		f, c := installFake(t, "plain", "web-1")
		write(t, f.UserConfig(), read(t, f.UserConfig())+own)
		c.PinPort = f.ReadHosts().HasGlobalPort
		text, err := c.Text()
		check(t, err)
		_, err = f.Install(text, false)
		check(t, err)
		for _, host := range []string{"web-1", "late.home.internal", "nas.paris.home.internal"} {
			if got := runSSH(t, f, host); !strings.Contains(got, "<--port><"+want+">") {
				t.Errorf("%s with %q: %s", host, own, got)
			}
			if got := runSSH(t, f, "-p", "2222", host); !strings.Contains(got, "<--port><2222>") {
				t.Errorf("-p 2222 %s with %q: %s", host, own, got)
			}
		}
	}
}
