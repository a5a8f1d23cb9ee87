package inventory

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Wine has no Security log, so there this shows only that the reader says why.
func TestTheRealSecurityLogIsReadOrNamed(t *testing.T) {
	r, err := windowsLoginEvents(t.Context(), request{now: time.Now()})
	t.Log(err)
	if err == nil && (!r.logins.Learning || len(r.logins.Events) > 0) {
		t.Errorf("the first reading is %+v", r.logins)
	}

	_, err = windowsSSHKeys(t.Context(), request{})
	if err != nil && causeOf(err) != denied {
		t.Error(err)
	}
}

func TestTheSecondKeyFileIsNotNewAfterAnUpgrade(t *testing.T) {
	profiles := t.TempDir()
	for _, name := range []string{`ann\.ssh\authorized_keys`, `bob\.ssh\authorized_keys2`} {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(profiles, name)), 0o700))
		check(t, os.WriteFile(filepath.Join(profiles, name), []byte("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA==\r\n"), 0o600))
	}

	req := request{keys: map[string]string{}}
	for _, want := range [][]string{{"ann"}, {"ann", "bob"}} {
		r, err := readWindowsKeys(t.TempDir(), profiles, req)
		check(t, err)
		var mayBeNew []string
		for _, subject := range slices.Sorted(maps.Keys(r.facts[0].values)) {
			if !r.facts[0].firstRead[subject] {
				mayBeNew = append(mayBeNew, strings.Fields(subject)[0])
			}
		}
		equal(t, mayBeNew, want)
		req.last.Kept = r.Kept
	}
}

func TestKeysOfOpenSSHForWindows(t *testing.T) {
	data := t.TempDir()
	profiles := t.TempDir()
	for _, name := range []string{filepath.Join(data, `ssh\administrators_authorized_keys`), filepath.Join(profiles, `Jörg\.ssh\authorized_keys`), filepath.Join(data, `keys\Public\a`)} {
		check(t, os.MkdirAll(filepath.Dir(name), 0o700))
		check(t, os.WriteFile(name, []byte("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA== desk\r\n"), 0o600))
	}
	check(t, os.Mkdir(filepath.Join(profiles, "Public"), 0o700))
	check(t, os.WriteFile(filepath.Join(data, `ssh\sshd_config`), []byte("Include *.conf\r\n"), 0o600))
	check(t, os.WriteFile(filepath.Join(data, `ssh\keys.conf`), []byte(`AuthorizedKeysFile __PROGRAMDATA__\keys\%u\* __PROGRAMDATA__/ssh/administrators_authorized_keys`), 0o600))

	r, err := readWindowsKeys(data, profiles, request{})
	check(t, err)
	var got []string
	for _, subject := range slices.Sorted(maps.Keys(r.facts[0].values)) {
		got = append(got, strings.Fields(subject)[0]+" "+r.facts[0].values[subject])
	}
	equal(t, got, []string{"Administrators ssh-ed25519 desk", "Jörg ssh-ed25519 desk", "Public ssh-ed25519 desk"})
}
