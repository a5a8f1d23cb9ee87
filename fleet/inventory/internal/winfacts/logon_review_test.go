package winfacts

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"warren/fleet/inventory/internal/authlog"
)

// fakeLogs are the Security log and OpenSSH's of a machine whose administrator is ann.
type fakeLogs struct {
	t                 *testing.T
	now               time.Time
	history           authlog.History
	security, openSSH []Event
	sshErr            error
}

func (f *fakeLogs) add(log *[]Event, id int, writer, data string) {
	f.now = f.now.Add(time.Second)
	e, err := ParseEvent(fmt.Sprintf(`<Event><System><EventID>%d</EventID><TimeCreated SystemTime="%s"/><EventRecordID>%d</EventRecordID>
		<Security UserID="%s"/></System><EventData>%s</EventData></Event>`, id, f.now.Format(time.RFC3339Nano), len(*log), writer, data))
	if err != nil {
		f.t.Fatal(err)
	}
	*log = append(*log, e)
}

func (f *fakeLogs) logOn(id, logonType int, origin, program string) {
	f.add(&f.security, id, "", fmt.Sprintf(`<Data Name="TargetUserSid">S-1-5-21-1-2-3-1001</Data><Data Name="TargetUserName">ann</Data>
		<Data Name="LogonType">%d</Data><Data Name="IpAddress">%s</Data><Data Name="ProcessName">C:\Windows\System32\%s</Data>`, logonType, origin, program))
}

// ssh logs an attempt as sshd does, in both logs.
func (f *fakeLogs) ssh(id int, message string) {
	f.logOn(id, 8, "-", `OpenSSH\sshd.exe`)
	f.add(&f.openSSH, 4, "S-1-5-18", `<Data Name="process">sshd</Data><Data Name="payload">`+message+`</Data>`)
}

func (f *fakeLogs) expect(want ...string) {
	f.t.Helper()
	backwards := func(log []Event, err error) Log {
		return func(each func(Event) bool) error {
			for _, e := range slices.Backward(log) {
				if !each(e) {
					break
				}
			}
			return err
		}
	}
	review := authlog.NewReview(f.history, "Security", nil, map[string]string{`CORP\Ann`: ""}, f.now)
	if _, err := ReviewLogons(review, backwards(f.security, nil), backwards(f.openSSH, f.sshErr)); err != nil {
		f.t.Fatal(err)
	}
	f.history = review.History

	var got []string
	for _, e := range review.Events {
		got = append(got, e.GetSummary())
	}
	equal(f.t, got, want)
}

func TestLogonsOfAFakeSecurityLogAreEventsOnce(t *testing.T) {
	f := &fakeLogs{t: t, now: time.Now()}
	f.logOn(LoggedOn, 10, "192.0.2.7", "svchost.exe")
	f.expect()
	for range 10 {
		f.logOn(LogonFailed, 10, "192.0.2.8", "svchost.exe")
	}
	f.logOn(LoggedOn, 10, "192.0.2.8", "svchost.exe")
	f.expect("ann logged in from 192.0.2.8 (remote desktop), after 10 failures")
	f.expect()

	f.security = nil // somebody has cleared it
	f.logOn(LoggedOn, 10, "198.51.100.1", "svchost.exe")
	f.expect("ann logged in from 198.51.100.1 (remote desktop), for the first time from that network")
}

func TestSSHLoginsHaveTheirOriginAndCountOnce(t *testing.T) {
	const withKey = `Accepted publickey for corp\\ann from 192.0.2.7 port 4000 ssh2: ED25519 SHA256:x`
	f := &fakeLogs{t: t, now: time.Now()}
	f.expect()
	f.ssh(LoggedOn, withKey)
	f.expect(`corp\ann logged in from 192.0.2.7 (ssh publickey), for the first time from that network`)
	f.expect()

	for range 10 {
		f.ssh(LogonFailed, "Failed password for ann from 192.0.2.8 port 4000 ssh2")
	}
	f.ssh(LoggedOn, "Accepted password for ann from 192.0.2.8 port 4000 ssh2")
	f.expect("ann logged in from 192.0.2.8 (ssh password), after 10 failures")
	equal(t, f.history.Failures.Count, uint32(10))

	f.add(&f.openSSH, 4, "S-1-5-21-1-2-3-1002", `<Data Name="process">sshd</Data><Data Name="payload">`+withKey+`</Data>`)
	f.expect()
}

func TestTheFirstReadingOfOpenSSHsLogOnlyLearns(t *testing.T) {
	const login = "Accepted password for ann from 192.0.2.7 port 4000 ssh2"
	f := &fakeLogs{t: t, now: time.Now(), history: authlog.History{Log: "Security"}}
	f.ssh(LoggedOn, login)
	f.expect()
	f.ssh(LoggedOn, login)
	f.expect("ann logged in from 192.0.2.7 (ssh password)")
}

func TestTheSecurityLogStandsInForOpenSSHs(t *testing.T) {
	for _, err := range []error{nil, errors.New("unreadable")} {
		f := &fakeLogs{t: t, now: time.Now(), sshErr: err}
		f.ssh(LoggedOn, "Server listening on :: port 22.")
		f.expect()

		f.now = f.now.Add(time.Minute)
		for _, id := range append(slices.Repeat([]int{LogonFailed}, 10), LoggedOn) {
			f.logOn(id, 8, "-", `OpenSSH\sshd.exe`)
		}
		f.expect("ann logged in (network), after 10 failures")
	}
}
