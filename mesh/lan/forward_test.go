package lan

import (
	"bytes"
	"net"
	"net/netip"
	"testing"
	"time"

	"tailscale.com/disco"
)

func listenOnLoopback(t *testing.T) (*net.UDPConn, netip.AddrPort) {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return conn, netip.MustParseAddrPort(conn.LocalAddr().String())
}

func packetOf(header string, size int) []byte {
	return append([]byte(header), make([]byte, size-len(header))...)
}

func TestOnlyTunnelPacketsPassAndOnlyThatMachines(t *testing.T) {
	device, endpoint := listenOnLoopback(t)
	stranger, _ := listenOnLoopback(t)
	forwarder := &Forwarder{Loopback: true}
	flow, err := forwarder.Open([]netip.AddrPort{endpoint})
	if err != nil {
		t.Fatal(err)
	}

	others := [][]byte{nil, packetOf("GET / HTTP/1.1", 100), packetOf("\x01", 149), packetOf("\x04", 31), packetOf("\x04", MaxPacket+1)}
	buf := make([]byte, 2*MaxPacket)
	for _, packet := range [][]byte{packetOf("\x01", 148), packetOf("\x02", 92), packetOf("\x03", 64), packetOf("\x04", 1312), packetOf(disco.Magic, 124)} {
		for _, other := range others {
			flow.Send(other)
		}
		flow.Send(packet)
		n, from, err := device.ReadFromUDPAddrPort(buf)
		if err != nil || !bytes.Equal(buf[:n], packet) {
			t.Fatalf("the device got %q, %v", buf[:n], err)
		}

		_, _ = stranger.WriteToUDPAddrPort(packetOf("\x04", 48), from)
		for _, other := range others {
			_, _ = device.WriteToUDPAddrPort(other, from)
		}
		_, _ = device.WriteToUDPAddrPort(packet, from)
		if got := <-flow.Received(); !bytes.Equal(got, packet) {
			t.Fatalf("the flow got %q", got)
		}
	}

	flow.Close()
	if flow.conn.Close() == nil {
		t.Error("the socket has outlived its last flow")
	}
}
