//go:build linux

package system

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"warren/internal/power/powertest"
	"warren/internal/testing/waittest"
)

const delayLock = "delay sleep"

// sleeper is a machine with a fake logind. A stopped process stands for its sleep.
type sleeper struct {
	*daemon
	logind *powertest.Logind
}

func (m *mesh) joinSleeper(by *daemon, name, chassis string) sleeper {
	m.t.Helper()
	bus := powertest.Bus(m.t)
	logind := powertest.NewLogind(m.t, bus, chassis, 252)
	m.at(name).env = []string{"DBUS_SYSTEM_BUS_ADDRESS=" + bus}
	s := sleeper{m.join(by, name), logind}
	m.t.Cleanup(func() { _ = s.proc.Signal(syscall.SIGCONT) })
	logind.Await(delayLock)
	return s
}

func (o *daemon) signal(signal syscall.Signal) {
	o.mesh.t.Helper()
	if err := o.proc.Signal(signal); err != nil {
		o.mesh.t.Fatal(err)
	}
}

func (s sleeper) sleep() {
	s.mesh.t.Helper()
	s.logind.PrepareForSleep(true)
	s.logind.Await()
	s.signal(syscall.SIGSTOP)
}

// finds waits until a machine has that state.
func (o *daemon) finds(device, state string, asleep bool) {
	o.mesh.t.Helper()
	type seen struct {
		State          string
		Online, Asleep bool
	}
	waittest.Until(o.mesh.t, o.name+" finds "+device+" "+state, func() bool {
		return read[seen](o, "device", device) == seen{state, state == "online", asleep}
	})
}

// down are the machines that MachineDown is about, pending or firing.
func (o *daemon) down() (devices []string) {
	for _, a := range read[[]struct{ Name, Device, State string }](o, "alerts") {
		if a.Name == "MachineDown" && a.State != "resolved" {
			devices = append(devices, a.Device)
		}
	}
	slices.Sort(devices)
	return devices
}

func TestASleepingDeskIsNoFault(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	desk, rack := m.joinSleeper(hq, "desk", "desktop"), m.joinSleeper(hq, "rack", "server")
	hq.sees("warren_up == 1", "anna", "desk", "hq", "rack")
	desk.finds("hq", "online", false)
	rack.finds("hq", "online", false)

	anna.stop()
	desk.sleep()
	hq.finds("desk", "offline", true)
	rack.sleep()
	waittest.Until(t, "only the server is down", func() bool { return slices.Equal(hq.down(), []string{"rack"}) })
	if out := hq.must("devices"); strings.Count(out, "asleep") != 2 {
		t.Errorf("devices:\n%s", out)
	}
	if out := hq.must("status"); !strings.Contains(out, "rack is offline") || strings.Contains(out, "desk is offline") {
		t.Errorf("status:\n%s", out)
	}
	hq.refused(6, "it is asleep; try: warren --state "+hq.dir+" wake desk", "shell", "desk", "--", "true")

	// A controller remembers it, and tells whoever was away.
	hq.stop()
	hq.up()
	hq.finds("desk", "offline", true)
	anna.up()
	anna.finds("desk", "offline", true)

	// A crash after waking is a crash.
	desk.signal(syscall.SIGCONT)
	desk.logind.PrepareForSleep(false)
	hq.finds("desk", "online", false)
	desk.crash()
	hq.finds("desk", "offline", false)
	waittest.Until(t, "the desk is down", func() bool { return slices.Contains(hq.down(), "desk") })
}

func TestSessionsAndJobsKeepAMachineAwake(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	desk := m.joinSleeper(hq, "desk", "desktop")
	hq.must("ping", "desk")

	s := hq.open("desk")
	desk.logind.Await("block sleep", delayLock)
	if err := s.Signal(os.Kill); err != nil {
		t.Fatal(err)
	}
	desk.logind.Await(delayLock)

	job := read[struct{ ID string }](hq, "job", "create", "desk", "--when-online", "--yes", "--", "sleep", "100")
	desk.logind.Await("block sleep", delayLock)
	hq.must("job", "cancel", job.ID, "--yes")
	desk.logind.Await(delayLock)
}
