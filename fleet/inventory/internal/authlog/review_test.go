package authlog

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
)

// machine has the administrator root and the user ann. It saves its history after each reading.
type machine struct {
	t     *testing.T
	now   time.Time
	saved []byte
	port  uint16
}

func newMachine(t *testing.T, past ...Attempt) *machine {
	m := &machine{t: t, now: time.Date(2027, time.January, 4, 12, 0, 0, 0, time.UTC), saved: []byte("{}")}
	m.expect(past)
	return m
}

// read returns the summaries of the events, and then the incidents.
func (m *machine) read(attempts ...Attempt) (said []string) {
	var h History
	if err := json.Unmarshal(m.saved, &h); err != nil {
		m.t.Fatal(err)
	}
	m.now = m.now.Add(time.Minute)
	r := NewReview(h, "log", map[string]string{"ann": ""}, map[string]string{"root": ""}, m.now)
	for _, a := range attempts {
		if a.Time.IsZero() {
			m.port++
			a.Time = m.now
			a.port = max(a.port, m.port)
		}
		r.Add(a)
	}
	r.Finish()

	var err error
	if m.saved, err = json.Marshal(r.History); err != nil {
		m.t.Fatal(err)
	}
	for _, e := range r.Events {
		if _, err := proto.Marshal(e); err != nil {
			m.t.Fatal(err)
		}
		said = append(said, e.GetSummary())
	}
	for _, incident := range r.Incidents {
		said = append(said, incident.Name+" "+incident.LabelValue)
	}
	return said
}

func (m *machine) expect(attempts []Attempt, want ...string) {
	m.t.Helper()
	if diff := cmp.Diff(want, m.read(attempts...)); diff != "" {
		m.t.Errorf("-want +got:\n%s", diff)
	}
}

func login(user, origin, method string) []Attempt {
	return []Attempt{{User: user, Origin: ParseAddress(origin), Method: method}}
}

func fail(times int, user, origin string) []Attempt {
	return slices.Repeat([]Attempt{{Failed: true, User: user, Origin: ParseAddress(origin), Method: "ssh password"}}, times)
}

func TestTheFirstReadingOnlyLearns(t *testing.T) {
	m := newMachine(t, slices.Concat(fail(20, "root", "192.0.2.7"), login("root", "192.0.2.7", "ssh password"))...)
	m.expect(login("root", "192.0.2.200", "ssh password"), "root logged in from 192.0.2.200 (ssh password)")
}

func TestAnAdministratorsFirstLoginFromANetwork(t *testing.T) {
	m := newMachine(t)
	m.expect(login("ann", "192.0.2.7", "ssh publickey"), "ann logged in from 192.0.2.7 (ssh publickey)")
	m.expect(login("root", "192.0.2.7", "ssh publickey"),
		"root logged in from 192.0.2.7 (ssh publickey), for the first time from that network", "warren_login_new_network root@192.0.2.0/24")
	m.expect(login("root", "192.0.2.8", "ssh publickey"), "root logged in from 192.0.2.8 (ssh publickey)")
	m.expect(login("root", "::1", "ssh publickey"), "root logged in from ::1 (ssh publickey)")
	m.expect(login("root", "", "console"), "root logged in (console)")

	for _, pause := range []time.Duration{0, networkMemory} {
		m.now = m.now.Add(pause)
		m.expect(login("root", "2001:db8:1:2::7", "ssh password"),
			"root logged in from 2001:db8:1:2::7 (ssh password), for the first time from that network", "warren_login_new_network root@2001:db8:1::/48")
	}
}

func TestASuccessAfterManyFailures(t *testing.T) {
	m := newMachine(t)
	m.expect(fail(suspiciousStreak-1, "ann", "192.0.2.7"), "9 logins failed, the last as ann from 192.0.2.7 (ssh password)")
	m.expect(login("ann", "192.0.2.7", "ssh password"), "ann logged in from 192.0.2.7 (ssh password)")
	m.expect(slices.Concat(fail(1, "", "192.0.2.7"), login("ann", "192.0.2.7", "ssh password")),
		"ann logged in from 192.0.2.7 (ssh password), after 10 failures", "warren_login_after_failures ann@192.0.2.7")
	m.expect(login("ann", "192.0.2.7", "ssh password"), "ann logged in from 192.0.2.7 (ssh password)")

	m.expect(fail(suspiciousStreak, "ann", "192.0.2.7"))
	m.now = m.now.Add(maxStreakGap)
	m.expect(login("ann", "192.0.2.7", "ssh password"),
		"ann logged in from 192.0.2.7 (ssh password)", "11 logins failed, the last as ann from 192.0.2.7 (ssh password)")
}

func TestGuessesFromElsewhereCountOnlyAgainstALoginThatCouldBeOne(t *testing.T) {
	m := newMachine(t, login("ann", "192.0.2.7", "ssh password")...)
	for i := range 30 {
		m.read(fail(1, "ann", fmt.Sprint("203.0.113.", i))...)
	}
	m.read()
	m.expect(slices.Concat(login("ann", "192.0.2.7", "ssh password"), login("ann", "10.0.0.1", "ssh publickey"), login("ann", "", "console")),
		"ann logged in from 192.0.2.7 (ssh password)", "ann logged in from 10.0.0.1 (ssh publickey)", "ann logged in (console)")
	m.expect(login("ann", "198.51.100.1", "ssh password"),
		"ann logged in from 198.51.100.1 (ssh password), after 30 failures", "warren_login_after_failures ann@198.51.100.1")
}

func TestAConnectionCountsOnceForItsPasswordAndItsEnd(t *testing.T) {
	var attempts []Attempt
	for _, message := range []string{
		"Failed password for ann from 192.0.2.7 port 4000 ssh2",
		"Connection closed by authenticating user ann 192.0.2.7 port 4000 [preauth]",
		"Connection closed by authenticating user ann 192.0.2.7 port 4001 [preauth]",
	} {
		a, _ := ParseMessage(message)
		attempts = append(attempts, a)
	}
	newMachine(t).expect(attempts, "2 logins failed, the last as ann from 192.0.2.7 (ssh)")
}

func TestTheNameOfAnAccountThatDoesNotExistIsNotKept(t *testing.T) {
	m := newMachine(t)
	m.expect(fail(1, "hunter2", "192.0.2.7"), "a login failed as an unknown user from 192.0.2.7 (ssh password)")
	for _, name := range []string{"hunter2", `hunter2\ann`} {
		m.expect(fail(1, name, "192.0.2.7"))
		if strings.Contains(string(m.saved), "hunter2") {
			t.Errorf("the history is %s", m.saved)
		}
	}
}

func TestARoutineLoginIsAnEventOnlyIfItIsSuspicious(t *testing.T) {
	m := newMachine(t)
	share := []Attempt{{User: "Ann", Origin: ParseAddress("192.0.2.7"), Method: "network", Routine: true}}
	m.expect(share)
	m.read(fail(suspiciousStreak, "ANN", "192.0.2.7")...)
	m.expect(share, "Ann logged in from 192.0.2.7 (network), after 10 failures", "warren_login_after_failures Ann@192.0.2.7")
}

func TestAFloodOfFailuresIsBoundedAndHidesNoSuccess(t *testing.T) {
	m := newMachine(t)
	var said []string
	for minute := range 60 {
		var flood []Attempt
		for i := range 100_000 / 60 {
			origin := netip.AddrFrom4([4]byte{10, byte(minute), byte(i >> 8), byte(i)})
			flood = append(flood, Attempt{Failed: true, User: fmt.Sprint("guess", i), Origin: origin, Method: "ssh"})
		}
		if minute == 30 {
			flood = append(fail(suspiciousStreak, "", "192.0.2.7"), flood...)
		}
		said = append(said, m.read(flood...)...)
	}
	if len(said) != 4 || len(m.saved) > 100<<10 {
		t.Errorf("the history has %d bytes, and the events are %q", len(m.saved), said)
	}
	if got := m.read(login("ann", "192.0.2.7", "ssh publickey")...); !slices.Contains(got, "warren_login_after_failures ann@192.0.2.7") {
		t.Errorf("got %q", got)
	}
}

func TestAFloodOfLoginsIsCountedAndHidesNobody(t *testing.T) {
	m := newMachine(t)
	script := slices.Repeat(login("ann", "192.0.2.7", "ssh publickey"), 1000)
	if said := m.read(slices.Concat(script, login("bob", "192.0.2.8", "ssh password"))...); len(said) != maxRepeated+1 {
		t.Errorf("got %q", said)
	}

	var crowd []Attempt
	for i := range 100 {
		crowd = append(crowd, login(fmt.Sprint("user", i), "192.0.2.7", "ssh publickey")...)
	}
	if said := m.read(slices.Concat(crowd, login("root", "10.0.0.1", "ssh password"))...); len(said) != maxDistinct || !strings.HasPrefix(said[maxDistinct-2], "root ") {
		t.Errorf("got %q", said)
	}

	m.now = m.now.Add(time.Hour)
	m.expect(nil, "further logins in one hour, which are not listed: 1057")
}
