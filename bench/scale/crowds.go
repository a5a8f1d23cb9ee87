//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/bench/simdevice"
	"warren/consensus/invite"
)

const (
	// crowdVariable makes this program serve a crowd whose state is in the folder that it names.
	crowdVariable = "BENCH_SCALE_CROWD"
	// crowdSize keeps the garbage collections of a process short. On a saturated machine those of
	// 3,000 members take so long that the members miss their pings.
	crowdSize = 1000
	linkUses  = invite.MaxUses
	// calmly is how many simulated devices join at the same time outside of a storm.
	calmly = 48
)

// crowd is a process of simulated devices.
type crowd struct {
	cmd     *exec.Cmd
	client  *rpc.Client
	members int
}

type pipes struct {
	io.Reader
	io.WriteCloser
}

func serveCrowd(dir string) {
	server := rpc.NewServer()
	_ = server.Register(simdevice.New(dir)) // it has methods to serve
	server.ServeCodec(jsonrpc.NewServerCodec(pipes{os.Stdin, os.Stdout}))
}

func (m *mesh) simulatedDir() string { return filepath.Join(m.dir, "light") }

// crowdFor is a process with room for so many more members.
func (m *mesh) crowdFor(more int) (*crowd, error) {
	if n := len(m.crowds); n > 0 && m.crowds[n-1].members+more <= crowdSize {
		m.crowds[n-1].members += more
		return m.crowds[n-1], nil
	}
	cmd := exec.Command("/proc/self/exe") //nolint:noctx // end does
	cmd.Env = append(os.Environ(), crowdVariable+"="+m.simulatedDir(), "GOGC=100", "GOMEMLIMIT=", "GOMAXPROCS=1")
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	c := &crowd{cmd: cmd, client: jsonrpc.NewClient(pipes{out, in}), members: more}
	m.crowds = append(m.crowds, c)
	return c, nil
}

func (c *crowd) call(ctx context.Context, method string, args, reply any) error {
	select {
	case done := <-c.client.Go("Crowd."+method, args, reply, nil).Done:
		return done.Error
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *crowd) end() {
	_ = c.cmd.Process.Kill()
	_ = c.cmd.Wait()
}

// tell calls a method of every crowd at the same time.
func (m *mesh) tell(ctx context.Context, method string, args any) error {
	var g errgroup.Group
	for _, c := range m.crowds {
		g.Go(func() error { return c.call(ctx, method, args, nil) })
	}
	return g.Wait()
}

// awaitTally waits until check finds nothing wrong with the simulated devices.
func (m *mesh) awaitTally(ctx context.Context, limit time.Duration, check func(simdevice.Tally) error) error {
	return until(ctx, limit, func() error {
		var sum simdevice.Tally
		for _, c := range m.crowds {
			var t simdevice.Tally
			if err := c.call(ctx, "Tally", struct{}{}, &t); err != nil {
				return err
			}
			sum.Add(t)
		}
		err := check(sum)
		if err != nil && sum.Trouble != "" {
			return fmt.Errorf("%w (the last error of any: %s)", err, sum.Trouble)
		}
		return err
	})
}

func sum(counts map[string]int) (n int) {
	for _, c := range counts {
		n += c
	}
	return n
}

// connected checks that every simulated device has all of its connections.
func (m *mesh) connected(t simdevice.Tally) error {
	return errors.Join(
		expect("simulated devices follow a controller", sum(t.Following), m.simulated),
		expect("heartbeats arrive", sum(t.Attending), m.simulated*len(m.controllers)),
		expect("simulated devices wait at a relay", sum(t.Waiting), m.simulated))
}

// nextNames returns the names of n more simulated devices.
func (m *mesh) nextNames(n int) (names []string) {
	for range n {
		names = append(names, fmt.Sprint("m-", m.simulated))
		m.simulated++
	}
	return names
}

// join lets so many simulated devices in by one link.
func (m *mesh) join(ctx context.Context, n int, storm bool) error {
	link, err := m.invite(ctx, "--no-approval", "--site", fmt.Sprint("simulated-", m.simulated), "--uses", strconv.Itoa(n))
	if err != nil {
		return err
	}
	c, err := m.crowdFor(n)
	if err != nil {
		return err
	}
	j := simdevice.Joining{Link: link, Names: m.nextNames(n), AtOnce: calmly, Storm: storm}
	if storm {
		j.AtOnce = n
	}
	return c.call(ctx, "Join", j, nil)
}

// growTo adds simulated devices until the mesh has so many devices, and waits until all are online
// and have reported.
func (m *mesh) growTo(ctx context.Context, size int) error {
	if m.size() < size {
		if err := m.addSimulated(ctx, size); err != nil {
			return err
		}
	}
	err := m.awaitTally(ctx, timeout, func(t simdevice.Tally) error {
		return errors.Join(m.connected(t), expect("simulated devices have delivered a reading", t.Delivered, m.simulated))
	})
	if err != nil {
		return err
	}
	return m.awaitOnline(ctx, timeout)
}

// addSimulated switches the simulated devices off meanwhile. Sending thousands of them thousands of
// entries, which a real fleet gets over months, would take most of the run.
func (m *mesh) addSimulated(ctx context.Context, size int) error {
	if err := m.tell(ctx, "Stop", struct{}{}); err != nil {
		return err
	}
	for names := range slices.Chunk(m.nextNames(max(m.veterans-m.simulated, 0)), crowdSize) {
		c, err := m.crowdFor(len(names))
		if err != nil {
			return err
		}
		if err := c.call(ctx, "Adopt", names, nil); err != nil {
			return err
		}
	}
	for m.size() < size {
		began := time.Now()
		n := min(linkUses, size-m.size())
		if err := m.join(ctx, n, false); err != nil {
			return err
		}
		say("%d simulated devices joined in %.0f s; the mesh has %d devices", n, time.Since(began).Seconds(), m.size())
	}
	link, err := m.invite(ctx)
	if err != nil {
		return err
	}
	if err := m.tell(ctx, "CatchUp", link); err != nil {
		return err
	}
	const perSecond = 100
	return m.tell(ctx, "Start", time.Duration(m.simulated)*time.Second/perSecond)
}
