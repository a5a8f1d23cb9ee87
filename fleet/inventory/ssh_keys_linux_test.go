package inventory

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
)

const annsKeys = "/home/ann/.ssh/authorized_keys"

func keyText(n int) string {
	return base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "\x00\x00\x00\x0bssh-ed25519\x00\x00\x00\x20%032d", n))
}

func keyLine(n int, comment string) string { return "ssh-ed25519 " + keyText(n) + " " + comment + "\n" }

func keyName(owner string, n int) string {
	_, fingerprint := parseKey(keyText(n))
	return owner + " " + fingerprint
}

func TestANewKeyAlertsAndIsNotStored(t *testing.T) {
	f := newFakeMachine(t)
	f.write(annsKeys, keyLine(1, "ann@desk"))
	f.start()
	f.appendTo(annsKeys, "# "+keyLine(3, "retired")+`from="10.0.0.1",command="echo a b" `+keyLine(2, "eve@home"))
	f.after(time.Minute)
	f.expect("SSH key of " + keyName("ann", 2) + " (ssh-ed25519 eve@home) was added")
	f.expectSeries(series.SSHKeyNew, things{keyName("ann", 2): 1})
	stored := f.readText("state/"+stateFile) + string(bytes.Join(f.outbox.lane(fleet.Events), nil))
	equal(t, strings.Contains(stored, keyText(2)[30:]), false)

	f.write(annsKeys, keyLine(1, "ann@desk"))
	f.after(time.Minute)
	f.expect("SSH key of " + keyName("ann", 2) + " (ssh-ed25519 eve@home) was removed")
	f.expectSeries(series.SSHKeyNew, nil)
}

func TestKeysAreFoundWhereSSHDLooks(t *testing.T) {
	f := newFakeMachine(t)
	f.start()
	f.write("/etc/ssh/sshd_config.d/keys.conf", "Match User ann\n  authorizedkeysfile /etc/ssh/keys/%u /etc/ssh/all %h/keys # not this\n")
	f.write("/etc/passwd", passwd+eve)
	for n, name := range []string{"/etc/ssh/keys/ann", "/etc/ssh/all", "/root/keys", "/.ssh/authorized_keys2", "/home/dora/.ssh/authorized_keys", "/home/eve/.ssh/authorized_keys"} {
		f.write(name, keyLine(n, ""))
	}
	f.after(time.Minute)
	f.expectSeries(series.SSHKeyNew, things{
		keyName("ann", 0): 1, keyName("/etc/ssh/all", 1): 1, keyName("root", 2): 1, keyName("www", 3): 1, keyName("dora", 4): 1, keyName("eve", 5): 1,
	})
}

func TestKeysAreFoundUnderWildcardsAndInclude(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/etc/ssh/sshd_config", "Include /etc/ssh/site/*.conf \"more settings\"\nAuthorizedKeysFile .ssh/authorized_keys .ssh/keys.d/*\n")
	f.write("/etc/ssh/site/keys.conf", "Match User ann\r\n    AuthorizedKeysFile /etc/ssh/keys/%u\r\n")
	f.write("/etc/ssh/more settings", "include=sshd_config\nINCLUDE = /opt/deep\n")
	f.write("/opt/deep", "AuthorizedKeysFile '/srv/team keys/[!x]?/%u.pub' /srv/all/*\n")
	f.sh("mkdir -p root home/ann/.ssh/keys.d/folder; mkfifo home/ann/.ssh/keys.d/pipe")
	f.start()

	for n, name := range []string{
		annsKeys, "/home/ann/.ssh/keys.d/desk", "/etc/ssh/keys/ann", "/srv/team keys/a1/root.pub", "/srv/all/a",
		"/home/ann/.ssh/keys.d/.desk.swp", "/srv/team keys/x1/root.pub",
	} {
		f.write(name, strings.TrimSpace(keyLine(n, "")))
	}
	f.write("/srv/all/b", keyLine(9, ""))
	f.after(time.Minute)
	equal(t, f.unread("ssh_keys"), "")
	f.expectSeries(series.SSHKeyNew, things{
		keyName("ann", 0): 1, keyName("ann", 1): 1, keyName("ann", 2): 1, keyName("root", 3): 1, keyName("/srv/all/*", 4): 1, keyName("/srv/all/*", 9): 1,
	})

	check(t, os.RemoveAll(f.fullPath("/srv")))
	f.after(time.Minute)
	f.expectSeries(series.SSHKeyNew, things{keyName("ann", 0): 1, keyName("ann", 1): 1, keyName("ann", 2): 1})
}

func TestTheFilesOfAWildcardShareTheBoundsOfOneFile(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/etc/ssh/sshd_config", "AuthorizedKeysFile .ssh/keys.d/*\n")
	f.start()
	for n := range maxKeys + 1 {
		f.write(fmt.Sprint("/home/ann/.ssh/keys.d/", n), keyLine(n, ""))
	}
	f.after(time.Minute)
	equal(t, f.unread("ssh_keys"), "unsupported: only the first 200 keys of /home/ann/.ssh/keys.d/* are watched")
	equal(t, len(f.outbox.lane(fleet.Events)), maxKeys)
}

func TestKeysThatAnOlderVersionDidNotLookForAreNotNew(t *testing.T) {
	f := newFakeMachine(t)
	f.write("state/"+stateFile, `{"readings":{},"facts":{"ssh_key":{}}}`)
	f.write("/etc/ssh/sshd_config", "AuthorizedKeysFile .ssh/keys.d/*\n")
	f.write("/home/ann/.ssh/keys.d/old", keyLine(1, ""))
	f.write(annsKeys, keyLine(2, ""))
	f.start()
	f.write("/home/ann/.ssh/keys.d/new", keyLine(3, ""))
	f.start()
	f.expectSeries(series.SSHKeyNew, things{keyName("ann", 2): 1, keyName("ann", 3): 1})
}

func TestAUserCanNeitherBlockTheReadingNorHideAnothersKey(t *testing.T) {
	f := newFakeMachine(t)
	f.sh("mkdir -p home/ann/.ssh; mkfifo ." + annsKeys + "; ln -s /dev/zero ." + annsKeys + "2")
	f.start()
	equal(t, f.unread("ssh_keys"), "")

	check(t, os.Remove(f.fullPath(annsKeys)))
	var many strings.Builder
	for n := range 10 * maxKeys {
		many.WriteString(keyLine(n, ""))
	}
	f.write(annsKeys, many.String())
	f.write("/root/.ssh/authorized_keys", keyLine(1, ""))
	f.after(time.Minute)
	equal(t, f.unread("ssh_keys"), "unsupported: only the first 200 keys of "+annsKeys+" are watched")
	equal(t, len(f.outbox.lane(fleet.Events)), maxKeys+1)
	equal(t, len(f.c.state.Incidents), series.MaxIncidents)

	f.write(annsKeys, strings.Repeat("#", maxKeyFileBytes)+"\n"+keyLine(1, ""))
	f.after(time.Minute)
	f.expectSeries(series.SectionUnreadable, things{"ssh_keys": 1})
	equal(t, len(f.outbox.lane(fleet.Events)), maxKeys+1)
}

func TestAHomeThatIsNotMountedLosesNoKey(t *testing.T) {
	f := newFakeMachine(t)
	f.write(annsKeys, keyLine(1, ""))
	f.start()
	for _, move := range []string{"mv home away", "mv away home"} {
		f.sh(move)
		f.after(time.Minute)
	}
	f.expect()
}

func TestKeysThatCouldNeverBeReadAreNotNew(t *testing.T) {
	f := newFakeMachine(t)
	f.start()
	f.c.state.Readings["ssh_keys"] = reading{SavedValues: map[string]string{"ann": ""}}
	f.write(annsKeys, keyLine(1, ""))
	f.after(time.Minute)
	f.expect()
	f.appendTo(annsKeys, keyLine(2, ""))
	f.after(time.Minute)
	f.expectSeries(series.SSHKeyNew, things{keyName("ann", 2): 1})
}

func TestFingerprintsAreThoseOfSSHKeygen(t *testing.T) {
	needtest.Programs(t, "ssh-keygen")
	f := newFakeMachine(t)
	f.sh(`for t in ed25519 ecdsa; do ssh-keygen -q -t $t -N '' -f $t; done; cat *.pub >keys; ssh-keygen -lf keys | cut -d' ' -f2 | sort >want`)
	keys, _ := parseKeys(f.readText("keys"))
	equal(t, slices.Sorted(maps.Keys(keys)), strings.Fields(f.readText("want")))
}

func FuzzKeys(f *testing.F) {
	for _, seed := range []string{"", `command="echo ` + keyText(2) + ` " `, "AAAA AAAAAA== AAAAQA== ", "\xff\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, options string) {
		keys, isCut := parseKeys("x" + strings.ReplaceAll(options, "\n", " ") + " " + keyLine(1, options))
		_, fingerprint := parseKey(keyText(1))
		if _, found := keys[fingerprint]; !found && !isCut {
			t.Errorf("%q hides a key", options)
		}
		for _, description := range keys {
			if len(description) > maxKeyComment {
				t.Errorf("the description is %q", description)
			}
		}
	})
}

func TestAUsersManyKeysDisplaceNoAlertOfAnother(t *testing.T) {
	var s state
	now := time.Now()
	s.addIncident(series.SSHKeyNew, "root SHA256:first", now)
	for n := range 3 * series.MaxIncidents {
		s.addIncident(series.SSHKeyNew, fmt.Sprint("www-data SHA256:", n), now)
	}

	equal(t, len(s.Incidents), series.MaxIncidents)
	equal(t, s.Incidents[0].Subject, "root SHA256:first")
	equal(t, s.Incidents[len(s.Incidents)-1].Subject, "www-data SHA256:29")
}
