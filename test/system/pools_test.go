//go:build linux

package system

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/node/plan"
)

// enlarge lets in so many machines, which never start, that the mesh is pooled.
func (m *mesh) enlarge(by *daemon) {
	m.t.Helper()
	link := read[struct{ Link string }](by, "invite", "--uses", fmt.Sprint(plan.OnePool), "--no-approval").Link
	for i := range plan.OnePool {
		name := fmt.Sprint("spare-", i)
		(&daemon{mesh: m, name: name, dir: m.dir + "/" + name}).must("join", link, "--name", name, "--yes")
	}
}

// sent is how many bytes o has sent into its tunnel to a peer.
func (o *daemon) sent(peer string) uint64 {
	type listed struct {
		Name string
		Sent uint64 `json:"tx_bytes"`
	}
	for _, p := range read[[]listed](o, "peers") {
		if p.Name == peer {
			return p.Sent
		}
	}
	o.mesh.t.Fatalf("%s has no peer %s", o.name, peer)
	return 0
}

func (o *daemon) peersOnline() int {
	return read[struct {
		Online int `json:"peers_online"`
	}](o, "status").Online
}

// In a large mesh a laptop knows who is up without a tunnel to anybody. With the controller
// dead it still does, opens shells, and a revocation reaches every pool.
func TestALargeMesh(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "dbus-daemon")
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna, ben := m.join(hq, "anna", "--role", "technician", "--admin"), m.join(hq, "ben", "--role", "technician")
	hq.apply(gossipPolicy)
	m.enlarge(hq)
	var paris []*daemon
	for _, name := range []string{"till-1", "till-2", "till-3", "till-4"} {
		paris = append(paris, m.join(hq, name, "--site", "Paris", "--tag", "kiosk"))
	}
	desk := m.joinSleeper(hq, "desk", "desktop")
	until(t, timeout, "anna counts all who are up", func() bool { return anna.peersOnline() == 7 })
	for _, o := range paris {
		if sent := anna.sent(o.name); sent > 0 {
			t.Errorf("nobody has needed %s, and anna has sent it %d bytes", o.name, sent)
		}
	}
	if paris[0].meets("till-2") {
		t.Error("a member of its pool is listed as a peer of till-1")
	}
	paris[0].refused(3, "policy does not let", "ping", "till-2")
	anna.must("shell", "till-1", "--", "true")

	desk.sleep()
	anna.finds("desk", "offline", true)
	paris[3].crash()
	began := time.Now()
	until(t, 45*time.Second, "the dead machine is alerted", func() bool { return slices.Equal(anna.down(), []string{"till-4"}) })
	t.Logf("alerted after %s", time.Since(began))
	anna.finds("till-4", "offline", false)
	until(t, timeout, "anna counts neither the dead nor the sleeping", func() bool { return anna.peersOnline() == 5 })
	desk.signal(syscall.SIGCONT)
	desk.logind.PrepareForSleep(false)
	anna.finds("desk", "online", false)

	s := ben.open("till-2")
	hq.crash()
	began = time.Now()
	anna.must("revoke", "ben", "--reason", "left", "--yes")
	s.endsWithin(10*time.Second, "revoked without a controller")
	for _, o := range append(paris[:3:3], desk.daemon) {
		until(t, 10*time.Second-time.Since(began), o.name+" knows of the revocation", func() bool { return !o.meets("ben") })
	}
	anna.must("shell", "till-3", "--", "true")
	paris[2].crash()
	anna.finds("till-3", "offline", false)
	paris[3].up()
	anna.finds("till-4", "online", false)
	anna.finds("till-1", "online", false)
	until(t, timeout, "anna counts those who are up without a controller", func() bool { return anna.peersOnline() == 4 })

	// A laptop that hears nobody at all cannot tell whose fault that is.
	running := []*daemon{paris[0], paris[1], paris[3], desk.daemon}
	for _, o := range running {
		o.signal(syscall.SIGSTOP)
	}
	anna.finds("till-1", "unknown", false)
	for _, o := range running {
		o.signal(syscall.SIGCONT)
	}

	hq.up()
	hq.finds("till-4", "online", false)
	paris[2].up()
	anna.finds("till-3", "online", false)
	anna.must("audit", "verify")
}

// Devices that follow different controllers meet as soon as one of them joins, long before a beat.
func TestANewcomerIsMetAtOnceInALargeMesh(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	m.grow(hq, "hq-2", "hq-3")
	hq.apply(`{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]}, {"src": ["tag:kiosk"], "dst": ["tag:db"], "ip": ["tcp:5432"]}]}`)
	m.enlarge(hq)
	var servers []*daemon
	for _, name := range []string{"db-1", "db-2", "db-3"} {
		servers = append(servers, m.join(hq, name, "--site", "Paris", "--tag", "db"))
	}
	m.join(hq, "till", "--tag", "kiosk")
	until(t, 10*time.Second, "all servers meet it", func() bool {
		return !slices.ContainsFunc(servers, func(o *daemon) bool { return !o.meets("till") })
	})
}

// A controller that was stopped for longer than its connections last says so, and calls nobody down.
func TestAStalledControllerAlertsNobody(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	m.enlarge(hq)
	devices := []*daemon{m.join(hq, "web"), m.join(hq, "db")}
	hq.finds("web", "online", false)
	hq.finds("db", "online", false)
	defer hq.signal(syscall.SIGCONT)
	hq.signal(syscall.SIGSTOP)
	devices[1].crash()
	time.Sleep(8 * time.Second)
	hq.signal(syscall.SIGCONT)
	hq.prints("too busy to hear its machines", "status")
	hq.finds("db", "unknown", false)
	if down := hq.down(); len(down) > 0 {
		t.Errorf("%v are called down", down)
	}
	devices[1].up()
	hq.finds("db", "online", false)
	until(t, timeout, "it is well again", func() bool { return !strings.Contains(hq.must("status"), "too busy") })
}
