//go:build unix

package sshproxy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/forward"
)

const upload = 5 << 20

// count answers, after the end of its input, how much that was.
func count(conn *net.TCPConn) {
	n, _ := io.Copy(io.Discard, conn)
	fmt.Fprint(conn, n)
}

func TestForwardPassesHalfClose(t *testing.T) {
	c, _ := (&fakeDevice{}).login(t)
	conn, err := c.Dial("tcp", serveOnce(t, count))
	check(t, err)
	_, err = conn.Write(make([]byte, upload))
	check(t, err)
	check(t, conn.(session.Conn).CloseWrite())
	if got, err := io.ReadAll(conn); string(got) != fmt.Sprint(upload) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestClosedChannelIsDeliveredWhole(t *testing.T) {
	c, _ := (&fakeDevice{}).login(t)
	got := make(chan int64, 1)
	conn, err := c.Dial("tcp", serveOnce(t, func(conn *net.TCPConn) {
		n, _ := io.Copy(io.Discard, conn)
		got <- n
	}))
	check(t, err)
	_, err = conn.Write(make([]byte, upload))
	check(t, errors.Join(err, conn.Close()))
	if n := waittest.Next(t, "the upload", got); n != upload {
		t.Errorf("%d bytes arrived, want %d", n, upload)
	}
}

func TestOnlyALostForwardEndsTheConnection(t *testing.T) {
	d := &fakeDevice{}
	c, served := d.login(t)
	l, err := c.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	check(t, l.Close())
	d.waitIdle(t)
	_, err = c.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	d.lose(forward.Verb)
	if err := waittest.Next(t, "the end of Serve", served); !errors.Is(err, session.ErrLost) {
		t.Error(err)
	}
}

func TestUnixSocketsAreRefused(t *testing.T) {
	c, _ := (&fakeDevice{}).login(t)
	if _, err := c.Dial("unix", t.TempDir()+"/socket"); err == nil || !strings.Contains(err.Error(), "only TCP ports") {
		t.Error(err)
	}
}

func TestRelayPassesHalfClose(t *testing.T) {
	var out strings.Builder
	check(t, Relay(waittest.Context(t), &fakeDevice{}, "web-1", serveOnce(t, count), bytes.NewReader(make([]byte, upload)), &out))
	if out.String() != fmt.Sprint(upload) {
		t.Error(out.String())
	}
}

func TestRelayEndsWhileInputStaysOpen(t *testing.T) {
	in, _ := io.Pipe()
	defer in.Close()
	d := &fakeDevice{}
	check(t, Relay(waittest.Context(t), d, "web-1", serveOnce(t, func(*net.TCPConn) {}), in, io.Discard))
	lose := serveOnce(t, func(conn *net.TCPConn) {
		d.lose(forward.Verb)
		count(conn)
	})
	if err := Relay(waittest.Context(t), d, "web-1", lose, in, io.Discard); err == nil {
		t.Error("a lost session passed for the end of the data")
	}
}
