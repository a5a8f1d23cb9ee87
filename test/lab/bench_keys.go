//go:build linux

package main

import (
	"bytes"
	"io"
	"time"

	"warren/bench/baseline"
)

// benchKeys measures how long a key takes from the keyboard to the screen, in
// a terminal by warren and in one by OpenSSH through wireguard-go. A bare TCP
// echo through each tunnel is the floor.
func benchKeys() scenario {
	return scenario{
		id: "bench-keys", about: "keystrokes by warren shell beside ssh through wireguard-go", limit: 2 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.contest(t.internet())
			all := c.typists()
			all["tcp"] = t.typist(t.start(c.t1.terminal("d1", "cat", "--transport", "tcp")))
			all["overlay"] = t.bareEcho(c.t1.name, c.d1.name, c.d1.overlayIPv4())
			all["wireguard"] = t.bareEcho(wgA, wgB, wgAddrB)
			// A terminal's line holds 4,096 characters, and cat ends none.
			t.alternate(min(100*t.reps, 1500), all)
		},
	}
}

func (c *contest) typists() tools {
	return tools{
		"warren": c.typist(c.start(c.t1.terminal("d1", "cat"))),
		"ssh":    c.typist(c.start(c.ssh("-tt", baseline.SSHDefault, "cat"))),
	}
}

func (t *runner) bareEcho(from, to, address string) func() float64 {
	const echoPort = 7
	t.serve(to, echoPort, "cat")
	conn, err := t.dial(from, address, echoPort)
	t.check(err)
	return t.typist(conn, conn)
}

// screen is where keys come back.
type screen interface {
	io.Reader
	SetReadDeadline(time.Time) error
}

// typist returns a function that presses a key and tells after how many
// milliseconds it was on the screen.
func (t *runner) typist(in io.Writer, out screen) func() float64 {
	press := func() float64 {
		t.pause(5 * time.Millisecond)
		key := []byte{'a' + byte(t.rand.IntN(26))}
		echo := make([]byte, 16)
		t.check(out.SetReadDeadline(time.Now().Add(readyTime)))
		began := time.Now()
		_, err := in.Write(key)
		t.check(err)
		n, err := out.Read(echo)
		took := time.Since(began)
		t.check(err)
		if !bytes.Equal(echo[:n], key) {
			t.fail("the echo of %q is %q", key, echo[:n])
		}
		return milliseconds(took)
	}
	for range 20 { // the first ones open things
		press()
	}
	return press
}
