//go:build linux

package main

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// inNamespace opens a socket in a network namespace, where it then stays.
func inNamespace[T any](ns string, open func() (T, error)) (socket T, err error) {
	file, err := os.Open("/run/netns/" + ns)
	if err != nil {
		return socket, err
	}
	defer file.Close()
	var thread sync.WaitGroup
	thread.Go(func() {
		runtime.LockOSThread() // never unlocked, so that nothing else runs on this thread
		if err = unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err == nil {
			socket, err = open()
		}
	})
	thread.Wait()
	return socket, err
}

const loopback = "127.0.0.1"

// dial connects from a namespace to an IP address.
func (t *runner) dial(ns, address string, port int) (*net.TCPConn, error) {
	return inNamespace(ns, func() (*net.TCPConn, error) {
		dialer := net.Dialer{Timeout: verbTime}
		return dialer.DialTCP(t.ctx, "tcp", netip.AddrPort{}, netip.AddrPortFrom(netip.MustParseAddr(address), uint16(port)))
	})
}

// serve runs a script for each connection to a port of a namespace, as inetd
// does, until the scenario's process ends.
func (t *runner) serve(ns string, port int, script string) {
	listener, err := inNamespace(ns, func() (*net.TCPListener, error) {
		return net.ListenTCP("tcp", &net.TCPAddr{Port: port})
	})
	t.check(err)
	next := func() error {
		conn, err := listener.AcceptTCP()
		if err != nil {
			return err
		}
		defer conn.Close()
		socket, err := conn.File()
		if err != nil {
			return err
		}
		defer socket.Close()
		cmd := t.program(ns, "sh", "-c", script)
		cmd.Stdin = socket
		cmd.Stdout = socket
		return cmd.Start()
	}
	go func() {
		var err error
		for err == nil {
			err = next()
		}
		t.say("port %d of %s is no longer served: %v", port, ns, err)
	}()
}

func (t *runner) listens(ns string, port int) bool {
	return t.in(ns, "ss", "-Hltn", "sport", "=", fmt.Sprint(":", port)) != ""
}

func (t *runner) awaitListener(ns string, port int) {
	t.until(readyTime, fmt.Sprintf("%s listens on port %d", ns, port), func() bool { return t.listens(ns, port) })
}

// forward leads a port of this machine through a device to the same port of a host.
func (m *machine) forward(device, host string, port int) {
	cmd := m.command(m.t.ctx, "forward", device, fmt.Sprintf("%d:%s:%[1]d", port, host))
	cmd.Stderr = os.Stderr
	m.t.check(cmd.Start())
	m.t.awaitListener(m.name, port)
}

// counts reports whether a new connection to a port reaches a [counter].
func (m *machine) counts(address string, port int) bool {
	conn, err := m.t.dial(m.name, address, port)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	fmt.Fprintln(conn, "hello")
	_ = conn.CloseWrite()
	answer, err := io.ReadAll(conn)
	return err == nil && string(answer) == "1 hello\n"
}
