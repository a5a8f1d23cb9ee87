package powertest

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/godbus/dbus/v5"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

const (
	loginName = "org.freedesktop.login1"
	loginPath = "/org/freedesktop/login1"
)

// Bus starts a dbus-daemon that ends with the test, and returns its address.
func Bus(t *testing.T) string {
	t.Helper()
	needtest.Programs(t, "dbus-daemon")
	dir := t.TempDir()
	config := filepath.Join(dir, "bus.conf")
	text := `<busconfig><listen>unix:dir=` + dir + `</listen><auth>EXTERNAL</auth>
		<policy context="default"><allow send_destination="*"/><allow receive_sender="*"/><allow own="*"/></policy></busconfig>`
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	daemon := exec.CommandContext(t.Context(), "dbus-daemon", "--config-file", config, "--nofork", "--print-address")
	out, err := daemon.StdoutPipe()
	if err == nil {
		err = daemon.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = daemon.Wait() })

	address, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("dbus-daemon names no address: %v", err)
	}
	return strings.TrimSpace(address)
}

// Logind is a fake systemd-logind and systemd-hostnamed.
type Logind struct {
	t       *testing.T
	bus     *dbus.Conn
	chassis string
	version int

	mu sync.Mutex
	// locks holds the inhibitor locks. The key is one end of a pipe whose other end the client has,
	// and the value is the lock's description, as Locks returns it.
	locks map[*os.File]string
}

// NewLogind connects a fake to the bus at address until the test ends. The fake reports the given
// chassis, and behaves like the given version of systemd.
func NewLogind(t *testing.T, address, chassis string, version int) *Logind {
	t.Helper()
	bus, err := dbus.Connect(address)
	if err != nil {
		t.Fatal(err)
	}
	l := &Logind{t: t, bus: bus, chassis: chassis, version: version, locks: map[*os.File]string{}}

	// The fake answers raw messages, because a method exported to the bus could not close its copy
	// of a lock's descriptor after the reply.
	messages := make(chan *dbus.Message, 256)
	bus.Eavesdrop(messages)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			select {
			case <-bus.Context().Done():
				return
			case m := <-messages:
				if m != nil && m.Type == dbus.TypeMethodCall {
					l.answerCall(m)
				}
			}
		}
	})
	t.Cleanup(func() {
		l.Stop()
		serving.Wait()
	})

	for _, name := range []string{"org.freedesktop.hostname1", loginName} {
		bus.BusObject().Go("org.freedesktop.DBus.RequestName", dbus.FlagNoReplyExpected, nil, name, uint32(0))
	}
	return l
}

// Stop disconnects the fake from the bus.
func (l *Logind) Stop() {
	l.bus.Eavesdrop(nil) // Close would close the channel while a message may still be sent to it
	_ = l.bus.Close()
}

func (l *Logind) answerCall(call *dbus.Message) {
	reply := &dbus.Message{Type: dbus.TypeMethodReply, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldDestination: call.Headers[dbus.FieldSender], dbus.FieldReplySerial: dbus.MakeVariant(call.Serial()),
	}}
	switch member := call.Headers[dbus.FieldMember].Value(); {
	// The only property that clients read is the chassis.
	case member == "Get":
		reply.Body = []any{dbus.MakeVariant(l.chassis)}
	// The arguments of Inhibit are the subject, who asks, the reason and the mode. systemd knows
	// the mode block-weak only from version 257.
	case member == "Inhibit" && (call.Body[3] != "block-weak" || l.version >= 257):
		ours, theirs, err := os.Pipe()
		if err != nil {
			l.t.Error(err)
			return
		}
		defer theirs.Close()

		l.mu.Lock()
		l.locks[ours] = fmt.Sprintf("%s %s", call.Body[3], call.Body[0])
		l.mu.Unlock()
		go func() { // The goroutine ends when the client closes the lock or exits.
			_, _ = io.Copy(io.Discard, ours)
			_ = ours.Close()
			l.mu.Lock()
			defer l.mu.Unlock()
			delete(l.locks, ours)
		}()
		reply.Body = []any{dbus.UnixFD(theirs.Fd())}
	default:
		reply.Type = dbus.TypeError
		reply.Body = []any{"not understood"}
		reply.Headers[dbus.FieldErrorName] = dbus.MakeVariant("org.freedesktop.DBus.Error.InvalidArgs")
	}

	reply.Headers[dbus.FieldSignature] = dbus.MakeVariant(dbus.SignatureOf(reply.Body...))
	l.bus.Send(reply, nil)
}

// Locks returns the locks that are held now, sorted. Each is described by its mode and subject,
// such as "delay sleep".
func (l *Logind) Locks() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Values(l.locks))
}

// Await waits until these locks are held and no others.
func (l *Logind) Await(locks ...string) {
	l.t.Helper()
	waittest.Until(l.t, fmt.Sprintf("the locks are %q", locks), func() bool { return slices.Equal(l.Locks(), locks) })
}

// PrepareForSleep sends logind's signal of that name. start is true before sleep, and false after
// it.
func (l *Logind) PrepareForSleep(start bool) {
	l.t.Helper()
	if err := l.bus.Emit(loginPath, loginName+".Manager.PrepareForSleep", start); err != nil {
		l.t.Fatal(err)
	}
}
