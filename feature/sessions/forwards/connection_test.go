package forwards

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/forward"
)

func wantReset(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.ReadAll(c); !errors.Is(err, errReset) {
		t.Fatalf("the connection ended with %v, want a reset", err)
	}
}

// wantTurnedAway wants a new connection reset, which Dial may see already. Wine reports about one in
// fifteen of the resets that follow a handshake at once as an ordinary end, so it gets more tries.
func wantTurnedAway(t *testing.T, port uint32) {
	t.Helper()
	err := readNewConnection(port)
	for tries := 1; err == nil && runtime.GOOS == "windows" && tries < 10; tries++ {
		err = readNewConnection(port)
	}
	if !errors.Is(err, errReset) {
		t.Fatalf("the connection ended with %v, want a reset", err)
	}
}

// readNewConnection connects to a port, and reads until the connection ends.
func readNewConnection(port uint32) error {
	c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(waittest.Patience))
	_, err = io.ReadAll(c)
	return err
}

func TestAnswerAfterHalfClose(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world, kind string) {
		f := w.hold(kind, "0:127.0.0.1:%d", server(t, func(c *net.TCPConn) {
			all, _ := io.ReadAll(c)
			_, _ = c.Write(all)
		}))
		c, sent := dial(t, "tcp", f.GetPort()).(*net.TCPConn), make([]byte, 4<<20)
		rand.Read(sent)
		_, err := c.Write(sent)
		must(t, errors.Join(err, c.CloseWrite()))
		if got, err := io.ReadAll(c); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("got %d bytes of %d, %v", len(got), len(sent), err)
		}
	})
}

func TestResetIsPassedOn(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world, kind string) {
		f := w.hold(kind, "0:127.0.0.1:%d", server(t, func(c *net.TCPConn) {
			_, _ = c.Read(make([]byte, 1))
			session.Reset(c)
		}))
		c := dial(t, "tcp", f.GetPort())
		exchange(t, c, "x", "")
		wantReset(t, c)
	})
}

func TestRefusedConnectionIsReported(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world, kind string) {
		f := w.hold(kind, "0:127.0.0.1:%d", closedPort(t))
		for range 2 {
			wantTurnedAway(t, f.GetPort())
			if got := waittest.Next(t, "a warning", f.warnings); !strings.HasSuffix(got, "connection refused") {
				t.Errorf("warning %q", got)
			}
		}
		w.until(Active, "unavailable")
	})
}

func TestConnectionLimit(t *testing.T) {
	w := newWorld(t)
	f := w.hold(Local, "0:127.0.0.1:%d", server(t, echo))
	var open []net.Conn
	for range forward.MaxConnections {
		open = append(open, dial(t, "tcp", f.GetPort()))
	}
	for i, c := range open {
		exchange(t, c, fmt.Sprint(i), fmt.Sprint(i))
	}
	wantTurnedAway(t, f.GetPort())
	if got := waittest.Next(t, "a warning", f.warnings); !strings.Contains(got, "at most 1024") {
		t.Errorf("warning %q", got)
	}
	for _, c := range open {
		c.Close()
	}
	waittest.Until(t, "all have ended", func() bool { return w.List()[0].GetConnections() == 0 })
	echoes(t, f.GetPort())
	if events := w.device.Events(); len(events) != 2 {
		t.Errorf("%d audit events, want the opening and the destination", len(events))
	}
}

// udpEcho returns its port, and the source of each datagram.
func udpEcho(t *testing.T) (int, chan string) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { socket.Close() })
	sources := make(chan string, 1)
	go func() {
		for buffer := make([]byte, 1<<16); ; {
			n, from, err := socket.ReadFrom(buffer)
			if err != nil {
				return
			}
			trySend(sources, from.String())
			_, _ = socket.WriteTo(buffer[:n], from)
		}
	}()
	return socket.LocalAddr().(*net.UDPAddr).Port, sources
}

func TestDatagramsKeepTheirBoundaries(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world, kind string) {
		port, _ := udpEcho(t)
		c := dial(t, "udp", w.hold(kind, "0:localhost:%d/udp", port).GetPort())
		sizes := []int{1, 0, 1400, 65507, 2}
		data := make([]byte, 1<<16)
		got := make([]byte, 1<<16)
		rand.Read(data)
		for _, size := range sizes {
			_, err := c.Write(data[:size])
			must(t, err)
		}
		for _, size := range sizes {
			if n, err := c.Read(got); err != nil || !bytes.Equal(got[:n], data[:size]) {
				t.Fatalf("got %d bytes, %v; want %d", n, err, size)
			}
		}
	})
}

func TestNewSourcesDisplaceSilentOnes(t *testing.T) {
	w := newWorld(t)
	port, sources := udpEcho(t)
	f := w.hold(Local, "0:127.0.0.1:%d/udp", port)
	seenAs := func(c net.Conn) string {
		exchange(t, c, c.LocalAddr().String(), c.LocalAddr().String())
		return <-sources
	}
	busy := dial(t, "udp", f.GetPort())
	first := seenAs(busy)
	for i := range forward.MaxFlows + 20 {
		if seenAs(dial(t, "udp", f.GetPort())) == first || seenAs(busy) != first {
			t.Fatalf("source %d took the flow of the busy one", i)
		}
	}
	waittest.Until(t, "the surplus has ended", func() bool { return w.List()[0].GetConnections() == forward.MaxFlows })
}
