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
	r, err := readWindowsLoginEvents(t.Context(), readRequest{now: time.Now()})
	t.Log(err)
	if err == nil && (!r.loginReview.Learning || len(r.loginReview.Events) > 0) {
		t.Errorf("the first reading is %+v", r.loginReview)
	}

	_, err = readWindowsSSHKeys(t.Context(), readRequest{})
	if err != nil && causeOf(err) != causeDenied {
		t.Error(err)
	}
}

func TestTheSecondKeyFileIsNotNewAfterAnUpgrade(t *testing.T) {
	profiles := t.TempDir()
	for _, name := range []string{`ann\.ssh\authorized_keys`, `bob\.ssh\authorized_keys2`} {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(profiles, name)), 0o700))
		check(t, os.WriteFile(filepath.Join(profiles, name), []byte("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA==\r\n"), 0o600))
	}

	req := readRequest{sshKeys: map[string]string{}}
	for _, want := range [][]string{{"ann"}, {"ann", "bob"}} {
		r, err := readWindowsKeyFiles(t.TempDir(), profiles, req)
		check(t, err)
		var mayBeNew []string
		for _, subject := range slices.Sorted(maps.Keys(r.facts[0].values)) {
			if !r.facts[0].suppressEvent[subject] {
				mayBeNew = append(mayBeNew, strings.Fields(subject)[0])
			}
		}
		equal(t, mayBeNew, want)
		req.last.SavedValues = r.SavedValues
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

	r, err := readWindowsKeyFiles(data, profiles, readRequest{})
	check(t, err)
	var got []string
	for _, subject := range slices.Sorted(maps.Keys(r.facts[0].values)) {
		got = append(got, strings.Fields(subject)[0]+" "+r.facts[0].values[subject])
	}
	equal(t, got, []string{"Administrators ssh-ed25519 desk", "Jörg ssh-ed25519 desk", "Public ssh-ed25519 desk"})
}
