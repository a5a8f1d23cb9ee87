package power

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/godbus/dbus/v5"

	"warren/internal/power/powertest"
	"warren/internal/testing/waittest"
)

const delay = "delay sleep"

// listen runs a Monitor on a bus. Changed returns once the test has taken its status.
func listen(t *testing.T, bus string) (*Monitor, <-chan Status) {
	t.Helper()
	changes := make(chan Status)
	m := New(Config{Bus: bus, Log: slog.New(slog.DiscardHandler), Changed: func(s Status) {
		select {
		case changes <- s:
		case <-t.Context().Done():
		}
	}})
	run(t, m)
	return m, changes
}

func TestSleepWaitsUntilItIsAnnounced(t *testing.T) {
	for chassis, server := range map[string]bool{"laptop": false, "desktop": false, "server": true, "vm": true, "": true} {
		bus := powertest.Bus(t)
		logind := powertest.NewLogind(t, bus, chassis, 252)
		_, changes := listen(t, bus)
		for range 2 {
			logind.Await(delay)
			logind.PrepareForSleep(true)
			if locks := logind.Locks(); !slices.Contains(locks, delay) {
				t.Errorf("before the announcement the locks are %q", locks)
			}
			if got := waittest.Next(t, "sleep", changes); got != (Status{Suspending: true, Server: server}) {
				t.Errorf("chassis %q: %+v", chassis, got)
			}
			logind.Await()
			logind.PrepareForSleep(false)
			if got := waittest.Next(t, "waking", changes); got.Suspending {
				t.Errorf("after waking: %+v", got)
			}
		}
	}
}

func TestLogindMayComeLateAndRestart(t *testing.T) {
	bus := powertest.Bus(t)
	_, changes := listen(t, bus)
	first := powertest.NewLogind(t, bus, "laptop", 252)
	first.Await(delay)
	first.Stop()
	second := powertest.NewLogind(t, bus, "laptop", 252)
	second.Await(delay)
	second.PrepareForSleep(true)
	if got := waittest.Next(t, "sleep", changes); !got.Suspending {
		t.Errorf("got %+v", got)
	}
}

func TestOnlyLogindAnnouncesSleep(t *testing.T) {
	bus := powertest.Bus(t)
	logind := powertest.NewLogind(t, bus, "laptop", 252)
	_, changes := listen(t, bus)
	logind.Await(delay)
	logind.PrepareForSleep(true)
	waittest.Next(t, "sleep", changes)

	other, err := dbus.Connect(bus)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	var names []string
	if err := other.BusObject().Call(busName+".ListNames", 0).Store(&names); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		other.Send(&dbus.Message{Type: dbus.TypeSignal, Body: []any{false}, Headers: map[dbus.HeaderField]dbus.Variant{
			dbus.FieldDestination: dbus.MakeVariant(name), dbus.FieldPath: dbus.MakeVariant(dbus.ObjectPath(loginPath)),
			dbus.FieldInterface: dbus.MakeVariant(loginInterface), dbus.FieldMember: dbus.MakeVariant("PrepareForSleep"),
			dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf(false)),
		}}, nil)
	}
	if err := other.BusObject().Call(busName+".ListNames", 0).Err; err != nil { // the bus has passed them on
		t.Fatal(err)
	}
	// A new logind gets its lock only if nothing waits in Changed.
	logind.Stop()
	powertest.NewLogind(t, bus, "laptop", 252).Await(delay)
}

func TestAHoldIsALockThatRootCanPass(t *testing.T) {
	for version, want := range map[int]string{252: "block sleep", 257: "block-weak sleep"} {
		bus := powertest.Bus(t)
		logind := powertest.NewLogind(t, bus, "desktop", version)
		m, _ := listen(t, bus)
		m.Hold("job")
		logind.Await(want, delay)
		m.Release("job")
		logind.Await(delay)
	}
}
