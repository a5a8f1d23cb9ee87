package forwards

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
	"warren/node/fault"
	"warren/session"
	"warren/session/forward"
	"warren/session/sessiontest"
)

func TestStartsAllOrNone(t *testing.T) {
	w := newWorld(t)
	port, other := server(t, echo), server(t, echo)
	w.grant(only(port), only(1023))
	for _, c := range []struct {
		f    *warrenv1.Forward
		want forward.Failure
		kind fault.Kind
	}{
		{w.spec(Local, "%d:127.0.0.1:%d", other, port), forward.InUse, fault.Conflict},
		{w.spec(Remote, "%d:127.0.0.1:%d", port, other), forward.InUse, fault.Conflict},
		{w.spec(Local, "0:127.0.0.1:%d", other), forward.NotGranted, fault.Denied},
		{w.spec(Local, "0:127.0.0.1:%d/udp", port), forward.NotGranted, fault.Denied},
		{w.spec(Remote, "%d:127.0.0.1:%d", other, port), forward.NotGranted, fault.Denied},
		{w.spec(Remote, "0:127.0.0.1:%d", port), forward.NotGranted, fault.Denied},
		{w.spec(Remote, "1023:127.0.0.1:%d", port), forward.Privileged, fault.Denied},
		{w.spec(Local, "1023:127.0.0.1:%d", port), forward.Privileged, fault.Denied},
	} {
		list, uid := []*warrenv1.Forward{w.spec(SOCKS, "0"), c.f}, os.Geteuid()+2
		_, keepErr := w.Keep(t.Context(), uid, list)
		holdErr := w.RunForCommand(t.Context(), uid, list, func(*warrenv1.ForwardEvent) error { return errors.New("it started") })
		for _, err := range []error{keepErr, holdErr} {
			if !errors.Is(err, c.want) || fault.KindOf(err) != c.kind || len(w.List()) != 0 {
				t.Errorf("%s: %v, leaving %v; want %v", Describe(c.f), err, w.List(), c.want)
			}
		}
	}
}

func TestReconnectsOnTheSamePort(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world, kind string) {
		f := w.hold(kind, "%d:127.0.0.1:%d", porttest.Port(t), server(t, echo))
		c := echoes(t, f.GetPort())
		w.offline.Store(true)
		w.latest.Load().Drop()
		wantReset(t, c)
		w.until(Waiting, "unavailable")
		w.offline.Store(false)
		if kind == Remote { // a local port stays open, and the connection waits
			w.until(Active, "")
		}
		echoes(t, f.GetPort())
	})
}

func TestNarrowingEndsWhatIsNoLongerAllowed(t *testing.T) {
	w := newWorld(t)
	port := server(t, echo)
	stays, goes := w.hold(Local, "0:127.0.0.1:%d", port), w.hold(Local, "0:127.0.0.1:%d", server(t, echo))
	c := echoes(t, goes.GetPort())
	w.grant(only(port))
	wantReset(t, c)
	if err := waittest.Next(t, "the end", goes.ended); !errors.Is(err, forward.NotGranted) {
		t.Errorf("ended with %v", err)
	}
	waittest.Until(t, "a new session", func() bool { return w.List()[0].GetSession() != stays.GetSession() })
	echoes(t, stays.GetPort())
}

func TestKeptForwardWaitsForPortDeviceAndPolicy(t *testing.T) {
	w := newWorld(t)
	spec := fmt.Sprintf("%d:127.0.0.1:%d", porttest.Port(t), server(t, echo))
	w.offline.Store(true)
	f := w.keep(Local, "%s", spec)
	if again := w.keep(Local, "%s", spec); again.GetId() != f.GetId() {
		t.Error("the same forward was kept twice")
	}
	w.halt()
	squatter, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", f.GetPort()))
	must(t, err)
	w.boot()
	w.until(Waiting, "conflict")
	squatter.Close()
	w.until(Waiting, "unavailable")
	w.grant()
	w.offline.Store(false)
	w.until(Waiting, "denied")
	w.grant(sessiontest.AllPorts()...)
	w.Apply(2)
	w.until(Active, "")
	echoes(t, f.GetPort())
}

func TestEndedForwardsAreForgotten(t *testing.T) {
	w := newWorld(t)
	stays := w.keep(SOCKS, "0")
	byID := w.keep(SOCKS, "0")
	bySession := w.keep(SOCKS, "0")
	w.keep(SOCKS, "0")
	w.device.Broker.End(w.latest.Load().ID(), session.ReasonEnded)
	for _, id := range []string{byID.GetId()[:8], bySession.GetSession()} {
		_, err := w.End(id)
		must(t, err)
	}
	w.until(Active, "")
	w.halt()
	must(t, os.WriteFile(w.file, []byte("damaged"), 0o600))
	w.boot()
	if list := w.List(); len(list) != 1 || list[0].GetPort() != stays.GetPort() {
		t.Errorf("after a restart: %v", list)
	}
}

func TestWhatCannotBeStoredIsNotKept(t *testing.T) {
	w := newWorld(t)
	must(t, os.Remove(filepath.Dir(w.file)))
	if _, err := w.Keep(t.Context(), 0, []*warrenv1.Forward{w.spec(SOCKS, "0")}); err == nil || len(w.List()) != 0 {
		t.Errorf("%v, leaving %v", err, w.List())
	}
}

func TestForwardLimit(t *testing.T) {
	w := newWorld(t)
	w.offline.Store(true)
	var list []*warrenv1.Forward
	for range maxForwards {
		list = append(list, w.spec(SOCKS, "0"))
	}
	_, err := w.Keep(t.Context(), 0, list)
	must(t, err)
	if _, err := w.Keep(t.Context(), 0, list[:1]); fault.KindOf(err) != fault.Conflict {
		t.Errorf("one more: %v", err)
	}
}

func TestOpenPage(t *testing.T) {
	w := newWorld(t)
	port := server(t, echo)
	page := func(bind string, port int) (*warrenv1.Forward, error) {
		return w.OpenPage(t.Context(), 0, w.spec(Local, "%s:0:127.0.0.1:%d", bind, port))
	}
	f, err := page("localhost", port)
	must(t, err)
	echoes(t, f.GetPort())
	if again, err := page("127.0.0.1", port); again.GetId() != f.GetId() {
		t.Errorf("not reused: %v, %v", again, err)
	}
	if _, err := page("*", port); fault.KindOf(err) != fault.Invalid {
		t.Errorf("on all addresses: %v", err)
	}
	if _, err := page("localhost", closedPort(t)); !errors.Is(err, forward.Refused) || fault.Of(err).Said.Code != fault.PortClosed || len(w.List()) != 1 {
		t.Errorf("nothing listens: %v, leaving %v", err, w.List())
	}
}

func TestIdlePageEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancelCause(t.Context())
		e := newEntry(Config{}, &warrenv1.Forward{Lifetime: lifetimePage}, newWatcher(), stop)
		e.addConnections(1)
		time.Sleep(2 * pageIdleTimeout)
		e.addConnections(-1)
		time.Sleep(pageIdleTimeout - time.Second)
		if ctx.Err() != nil {
			t.Error("it ended early")
		}
		time.Sleep(2 * time.Second)
		if ctx.Err() == nil {
			t.Error("it goes on")
		}
	})
}
