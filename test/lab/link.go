//go:build linux

package main

import (
	"bytes"
	"io"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"warren/internal/testing/linktest"
)

// link joins a second bridge to the internet, through this process:
//
//	far bridge -- TAP -- shaper -- TAP -- the internet
type link struct {
	far  *place
	sent atomic.Int64 // bytes delivered from the far side

	up, down *linktest.Shaper
}

func (l *link) change(how linktest.Link) {
	l.up.Change(how)
	l.down.Change(how)
}

// link sets up the scenario's only one.
func (t *runner) link(how linktest.Link) *link {
	l := &link{far: t.internet(), up: linktest.NewShaper(how, t.rand.Uint64()), down: linktest.NewShaper(how, t.rand.Uint64())}
	l.far.bridge = "far"
	t.ip("link", "add", l.far.bridge, "up", "type", "bridge", "mcast_snooping", "0")
	near := t.tap(wan)
	far := t.tap(l.far.bridge)
	t.carry(far, near, l.up, func(n int) { l.sent.Add(int64(n)) })
	t.carry(near, far, l.down, func(int) {})
	t.say("a link of %g Mbit/s with a round trip of %s and %g %% loss each way", how.Mbit, how.RoundTrip, how.Loss*100)
	return l
}

// tap is a port of a bridge. It has no offloads, so the kernel splits batches before they are read,
// and a loss affects only one packet.
func (t *runner) tap(bridge string) *os.File {
	name := "tap-" + bridge
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	t.check(err)
	request, err := unix.NewIfreq(name)
	t.check(err)
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	t.check(unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	// The long queue leaves all dropping to the shaper.
	t.ip("link", "set", name, "master", bridge, "txqueuelen", "10000", "up")
	return os.NewFile(uintptr(fd), name)
}

// carry passes frames on in one direction until the scenario's process ends.
func (t *runner) carry(from io.Reader, to io.Writer, s *linktest.Shaper, delivered func(bytes int)) {
	type frame struct {
		bytes []byte
		due   time.Time
	}
	inFlight := make(chan frame, 1<<15)
	go func() {
		defer close(inFlight)
		for buf := make([]byte, 2048); ; {
			n, err := from.Read(buf)
			if err != nil {
				t.say("the link has failed: %v", err)
				return
			}
			if due, ok := s.Admit(time.Now(), n); ok {
				inFlight <- frame{bytes.Clone(buf[:n]), due}
			}
		}
	}()
	go func() {
		for f := range inFlight {
			if wait := time.Until(f.due); wait > 0 {
				t.pause(wait)
			}
			if n, err := to.Write(f.bytes); err == nil {
				delivered(n)
			}
		}
	}()
}
