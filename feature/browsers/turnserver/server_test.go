package turnserver

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/pion/turn/v5"

	browserv1 "warren/api/warren/browser/v1"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
	"warren/node/fault"
)

type fixture struct {
	Server
	t         *testing.T
	addresses map[string]string // by network
}

func listenUDP(t *testing.T, ip string) net.PacketConn {
	conn, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", ip+":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// start gives the relayed addresses an IP at which the test has real sockets too.
func start(t *testing.T) *fixture {
	udp := listenUDP(t, "127.0.0.1")
	tcp, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(t.Context(), func() { tcp.Close() })
	f := &fixture{t: t, addresses: map[string]string{"udp": udp.LocalAddr().String(), "tcp": tcp.Addr().String()}}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = f.Run(t.Context(), udp, net.IPv4(127, 0, 0, 1)) })
	running.Go(func() {
		for {
			conn, err := tcp.Accept()
			if err != nil {
				return
			}
			running.Go(func() { _ = f.ServeTCP(t.Context(), conn) })
		}
	})
	return f
}

func (f *fixture) hold() *browserv1.HoldRoomRequest {
	room := NewRoom()
	waittest.Until(f.t, "the room is held", func() bool {
		_, err := f.Hold(identity.NodeID{}, room)
		return err == nil
	})
	return room
}

func (f *fixture) try(network, user, password string) (net.PacketConn, error) {
	conn, err := new(net.Dialer).DialContext(f.t.Context(), network, f.addresses[network])
	if err != nil {
		f.t.Fatal(err)
	}
	return Allocate(f.t.Context(), conn, user, password)
}

func (f *fixture) allocate(network string, room *browserv1.HoldRoomRequest, side string) net.PacketConn {
	passwords := map[string]string{Guest: room.GetGuestPassword(), Technician: room.GetTechnicianPassword()}
	conn, err := f.try(network, Username(room.GetRoom(), side), passwords[side])
	if err != nil {
		f.t.Fatal(err)
	}
	_, _ = conn.WriteTo([]byte("this creates the permission"), conn.LocalAddr())
	return conn
}

// passes checks that a packet is the next one to arrive.
func passes(t *testing.T, from, to net.PacketConn) {
	t.Helper()
	_, _ = from.WriteTo([]byte("expected"), to.LocalAddr())
	_ = to.SetReadDeadline(time.Now().Add(time.Minute))
	buffer := make([]byte, 100)
	if n, _, err := to.ReadFrom(buffer); string(buffer[:n]) != "expected" {
		t.Errorf("got %q, %v", buffer[:n], err)
	}
}

func TestPacketsReachOnlyTheOtherSideOfTheRoom(t *testing.T) {
	f := start(t)
	room, otherRoom := f.hold(), f.hold()
	guest := f.allocate("tcp", room, Guest)
	sameSide := f.allocate("udp", room, Guest)
	technician := f.allocate("udp", room, Technician)
	otherTechnician := f.allocate("tcp", otherRoom, Technician)
	otherGuest := f.allocate("udp", otherRoom, Guest)
	socket := listenUDP(t, "127.0.0.1")
	for socket.LocalAddr().String() == technician.LocalAddr().String() {
		socket = listenUDP(t, "127.0.0.1")
	}
	for _, target := range []net.PacketConn{sameSide, otherTechnician, otherGuest, socket} {
		_, _ = guest.WriteTo([]byte("astray"), target.LocalAddr())
	}
	passes(t, guest, technician) // so the server has handled all before it
	passes(t, technician, guest)
	passes(t, technician, sameSide)
	passes(t, otherGuest, otherTechnician)
	passes(t, otherTechnician, otherGuest)
	passes(t, socket, socket)
	if _, err := guest.WriteTo([]byte("astray"), listenUDP(t, "127.0.0.2").LocalAddr()); err == nil {
		t.Error("a permission for another IP address is granted")
	}
	if _, _, err := (allocator{}).AllocateListener(turn.AllocateListenerConfig{}); err == nil {
		t.Error("TCP is relayed")
	}
}

func TestAllocationsNeedAHeldRoomAndItsPassword(t *testing.T) {
	f := start(t)
	room := f.hold()
	for side, password := range map[string]string{Guest: "wrong", Technician: room.GetGuestPassword(), "third": ""} {
		if _, err := f.try("udp", Username(room.GetRoom(), side), password); err == nil {
			t.Errorf("%s gets in with %q", side, password)
		}
	}
	f.allocate("tcp", room, Guest)
	room.Release = true
	if _, err := f.Hold(identity.NodeID{1}, room); fault.KindOf(err) != fault.Denied {
		t.Errorf("another node gets %v", err)
	}
	_, _ = f.Hold(identity.NodeID{}, room)
	f.awaitNoConnection()
	if _, err := f.try("tcp", Username(room.GetRoom(), Guest), room.GetGuestPassword()); err == nil {
		t.Error("a released room admits its guest")
	}
}

func TestTooManyChannelsEndAnAllocation(t *testing.T) {
	f := start(t)
	guest := f.allocate("tcp", f.hold(), Guest)
	for i := range maxChannels + 1 {
		_, _ = guest.WriteTo([]byte("this binds a channel"), &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: firstPort + i})
	}
	f.awaitNoConnection()
}

func (f *fixture) awaitNoConnection() {
	waittest.Until(f.t, "the guest's connection is closed", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.streams) == 0
	})
}

func TestAGuestCannotCrowdTheTechnicianOut(t *testing.T) {
	var r room
	technician := r.newAllocation(Technician, nil)
	for range 1000 {
		_, _ = r.newAllocation(Guest, nil).WriteTo([]byte("unread"), technician.address)
	}
	if technician.isClosed() || len(r.allocations) > maxAllocations+2 {
		t.Errorf("the room has %d allocations", len(r.allocations))
	}
}

func TestSilentConnectionsAndForgottenRoomsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Server
		go func() { _ = s.Run(t.Context(), nil, nil) }()
		synctest.Wait()
		for i := range maxRoomsPerOwner + 1 {
			if _, err := s.Hold(identity.NodeID{}, NewRoom()); (err == nil) != (i < maxRoomsPerOwner) {
				t.Fatalf("room %d: %v", i, err)
			}
		}
		_, silent := net.Pipe()
		began := time.Now()
		if err := s.ServeTCP(t.Context(), silent); err != nil || time.Since(began) != streamTimeout {
			t.Errorf("a silent connection lasts %v: %v", time.Since(began), err)
		}
		time.Sleep(holdTime)
		if _, err := s.Hold(identity.NodeID{}, NewRoom()); err != nil {
			t.Errorf("rooms that nobody holds keep their places: %v", err)
		}
	})
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte("\x40\x00\x00\x05hello\x00\x00\x00\x00\x01\x00\x00\x21\x12\xa4\x42transaction!"))
	f.Fuzz(func(t *testing.T, input []byte) {
		framed := &stream{reader: bufio.NewReader(iotest.OneByteReader(bytes.NewReader(input)))}
		buffer := make([]byte, maxFrame)
		for {
			n, err := framed.Read(buffer)
			if errors.Is(err, errLargeFrame) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				return
			}
			if n < channelHeaderSize || !bytes.HasPrefix(input, buffer[:n]) {
				t.Fatalf("the frame %x does not begin %x", buffer[:n], input)
			}
			input = input[n:]
		}
	})
}
