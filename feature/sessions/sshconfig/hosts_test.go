//go:build unix

package sshconfig

import (
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh/knownhosts"
)

func TestHostsFindsNamesInUse(t *testing.T) {
	f := newFiles(t.TempDir())
	for name, text := range map[string]string{
		".ssh/config": "\ufeffHOST = \"Git\" lab-* !lab-9 # comment\r\n\tHostName=git.example\r\n" +
			"Host web-1\n User deploy\n#Port 22\nMatch user anna host db,db2\n ProxyJump gate\n" +
			"Host *\n Port 22\n Include config conf.d/*\n UserKnownHostsFile ~/more\n",
		".ssh/conf.d/work":   "Host build\n Port 2222",
		".ssh/known_hosts":   "nas,[router]:2222 ssh-ed25519 AAAA\n|1|damaged\n\n" + knownhosts.HashHostname("pi") + " ssh-ed25519 AAAA\n",
		"more":               "backup ssh-ed25519 AAAA\n",
		"etc/hosts":          "192.0.2.1\tprinter # comment\n",
		"etc/ssh/ssh_config": "Host gate\n ProxyCommand false\n",
	} {
		write(t, filepath.Join(f.Home, name), text)
	}
	hosts := f.readHostsFrom(filepath.Join(f.Home, "etc", "hosts"), filepath.Join(f.Home, "etc", "ssh"))
	for want, names := range map[string][]string{
		".ssh/config":        {"git", "lab-1", "db2"},
		".ssh/conf.d/work":   {"build"},
		".ssh/known_hosts":   {"nas", "router", "pi"},
		"more":               {"backup"},
		"etc/hosts":          {"printer", "localhost"},
		"etc/ssh/ssh_config": {"gate"},
		"":                   {"web-1", "lab-9", "comment", "anna", "kiosk"},
	} {
		for _, name := range names {
			if got := strings.TrimPrefix(hosts.Find(name), f.Home+"/"); got != want {
				t.Errorf("%s: found in %q, want %q", name, got, want)
			}
		}
	}
}
