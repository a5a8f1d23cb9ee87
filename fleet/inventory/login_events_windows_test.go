package inventory

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/fleet/inventory/internal/winfacts"
)

func TestLogonsOfAFakeSecurityLogAreEventsOnce(t *testing.T) {
	req := request{now: time.Now(), admins: map[string]string{`CORP\Ann`: ""}}
	var log []winfacts.Event
	add := func(id int, origin string) {
		req.now = req.now.Add(time.Second)
		e, err := winfacts.ParseEvent(fmt.Sprintf(`<Event><System><EventID>%d</EventID><TimeCreated SystemTime="%s"/><EventRecordID>%d</EventRecordID></System>
			<EventData><Data Name="TargetUserSid">S-1-5-21-1-2-3-1001</Data><Data Name="TargetUserName">ann</Data>
			<Data Name="LogonType">10</Data><Data Name="IpAddress">%s</Data></EventData></Event>`, id, req.now.Format(time.RFC3339Nano), len(log), origin))
		check(t, err)
		log = append(log, e)
	}
	expect := func(want ...string) {
		t.Helper()
		r, err := reviewLogons(req, func(each func(winfacts.Event) bool) error {
			for _, e := range slices.Backward(log) {
				if !each(e) {
					break
				}
			}
			return nil
		})
		check(t, err)
		req.logins = r.logins.History
		var got []string
		for _, e := range r.logins.Events {
			got = append(got, e.GetSummary())
		}
		equal(t, got, want)
	}

	add(winfacts.LoggedOn, "192.0.2.7")
	expect()
	for range 10 {
		add(winfacts.LogonFailed, "192.0.2.8")
	}
	add(winfacts.LoggedOn, "192.0.2.8")
	expect("ann logged in from 192.0.2.8 (remote desktop), after 10 failures")
	expect()

	log = nil // somebody has cleared it
	add(winfacts.LoggedOn, "198.51.100.1")
	expect("ann logged in from 198.51.100.1 (remote desktop), for the first time from that network")
}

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

func TestKeysOfOpenSSHForWindows(t *testing.T) {
	data := t.TempDir()
	profiles := t.TempDir()
	for _, name := range []string{filepath.Join(data, `ssh\administrators_authorized_keys`), filepath.Join(profiles, `Jörg\.ssh\authorized_keys`)} {
		check(t, os.MkdirAll(filepath.Dir(name), 0o700))
		check(t, os.WriteFile(name, []byte("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA== desk\r\n"), 0o600))
	}
	check(t, os.Mkdir(filepath.Join(profiles, "Public"), 0o700))

	r, err := readWindowsKeys(data, profiles, request{})
	check(t, err)
	var got []string
	for _, subject := range slices.Sorted(maps.Keys(r.facts[0].values)) {
		got = append(got, strings.Fields(subject)[0]+" "+r.facts[0].values[subject])
	}
	equal(t, got, []string{"Administrators ssh-ed25519 desk", "Jörg ssh-ed25519 desk"})
}
