//go:build linux

package main

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// impairment is what a link does to packets, in each direction.
type impairment struct {
	delay time.Duration
	loss  float64 // the share that is dropped at random
	mbit  int
}

// linkQueue is how much waits at a full link before packets are dropped.
const linkQueue = 100 * time.Millisecond

// shaper decides what becomes of the packets of one direction.
type shaper struct {
	impairment

	rand *rand.Rand
	idle time.Time // when the queue will be empty
}

// admit tells when a packet that is sent now arrives, if it does.
func (s *shaper) admit(now time.Time, size int) (time.Time, bool) {
	wait := max(s.idle.Sub(now), 0)
	if s.rand.Float64() < s.loss || wait > linkQueue {
		return time.Time{}, false
	}
	s.idle = now.Add(wait + time.Duration(size*8*1000/s.mbit))
	return s.idle.Add(s.delay), true
}

// link joins a second bridge to the internet, through this process:
//
//	far bridge -- TAP -- shaper -- TAP -- the internet
type link struct {
	far  *place
	sent atomic.Int64 // bytes delivered from the far side
}

// link sets up the scenario's only one.
func (t *runner) link(how impairment) *link {
	l := &link{far: t.internet()}
	l.far.bridge = "far"
	t.ip("link", "add", l.far.bridge, "up", "type", "bridge", "mcast_snooping", "0")
	near := t.tap(wan)
	far := t.tap(l.far.bridge)
	t.carry(far, near, how, func(n int) { l.sent.Add(int64(n)) })
	t.carry(near, far, how, func(int) {})
	t.say("a link of %d Mbit/s with %s delay and %g %% loss each way", how.mbit, how.delay, how.loss*100)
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
func (t *runner) carry(from io.Reader, to io.Writer, how impairment, delivered func(bytes int)) {
	type frame struct {
		bytes []byte
		due   time.Time
	}
	s := shaper{impairment: how, rand: rand.New(rand.NewPCG(t.rand.Uint64(), 0))}
	inFlight := make(chan frame, 1<<15)
	go func() {
		defer close(inFlight)
		for buf := make([]byte, 2048); ; {
			n, err := from.Read(buf)
			if err != nil {
				t.say("the link has failed: %v", err)
				return
			}
			if due, ok := s.admit(time.Now(), n); ok {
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
