package sshconfig

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInstallOnWindows(t *testing.T) {
	home := filepath.Join(t.TempDir(), "Anna O'Müller")
	t.Setenv("USERPROFILE", home)
	f, err := Locate(`C:\ProgramData\warren`)
	if err != nil {
		t.Fatal(err)
	}
	c := Config{Program: `C:\Program Files\warren\warren.exe`, State: `C:\ProgramData\warren`, HostKey: f.HostKey, Mesh: "home", Devices: []string{"web-1"}}
	text, err := c.Text()
	if err != nil {
		t.Fatal(err)
	}
	key := filepath.ToSlash(f.HostKey)
	for _, want := range []string{
		`ProxyCommand "C:/Program Files/warren/warren.exe" --state "C:/ProgramData/warren" proxy --host-key "` + key + `" --port %p -- "%h"`,
		`UserKnownHostsFile "` + filepath.ToSlash(acceptedHostsPath(f.HostKey)) + `" "` + key + `.known_hosts"`,
	} {
		if !strings.Contains(text, want) || strings.Contains(text, " exec ") {
			t.Errorf("want %s in\n%s", want, text)
		}
	}
	_, keyErr := EnsureHostKey(f.HostKey)
	_, first := f.Install(text, false)
	again, second := f.Install(text, false)
	own, readErr := os.ReadFile(f.UserConfig())
	if err := errors.Join(keyErr, first, second, readErr); err != nil || again || string(own) != "Include warren/ssh/"+filepath.Base(f.Included)+"\n" {
		t.Errorf("%q, changed again: %v, %v", own, again, err)
	}
	if file := f.ReadHosts().Find("web-1"); file != "" {
		t.Errorf("the device is taken for a host in %s", file)
	}
	_, err = f.Uninstall(false)
	if own, _ := os.ReadFile(f.UserConfig()); err != nil || len(own) > 0 {
		t.Errorf("%q, %v", own, err)
	}
}
