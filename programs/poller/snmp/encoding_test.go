package snmp

import (
	"bytes"
	"net"
	"sync"
	"testing"

	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/snmp/client"
)

// altering relays requests to an agent, and changes the bytes of its replies.
func altering(t *testing.T, agent string, alter func([]byte) []byte) string {
	front, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	behind, err := net.Dial("udp4", agent)
	if err != nil {
		t.Fatal(err)
	}
	var relaying sync.WaitGroup
	relaying.Go(func() {
		buffer := make([]byte, 64<<10)
		for n, from, err := front.ReadFrom(buffer); err == nil; n, from, err = front.ReadFrom(buffer) {
			_, _ = behind.Write(buffer[:n]) // what is lost makes the poll fail
			n, _ = behind.Read(buffer)
			_, _ = front.WriteTo(alter(buffer[:n]), from)
		}
	})
	t.Cleanup(func() {
		front.Close()
		behind.Close()
		relaying.Wait()
	})
	return front.LocalAddr().String()
}

func TestWhatSnmpwalkReadsIsOnline(t *testing.T) {
	// The value follows a column that is walked. Each oddity keeps its length.
	retag := func(text string, tag byte) func([]byte) []byte {
		return func(reply []byte) []byte {
			element := append([]byte{byte(len(text))}, text...)
			return bytes.ReplaceAll(reply, append([]byte{9, 1, 4}, element...), append([]byte{9, 1, tag}, element...))
		}
	}
	for name, c := range map[string]struct {
		text  string
		alter func([]byte) []byte
	}{
		"padding":          {"", func(reply []byte) []byte { return append(reply, 0) }},
		"an empty integer": {"", retag("", 2)},
		"an empty OID":     {"", retag("", 6)},
		"a long address":   {"12345678", retag("12345678", 0x40)},
	} {
		t.Run(name, func(t *testing.T) {
			agent := newBench(t, kindtest.Device{}, upFor(9), ports(2), "m.2.2.1.8.2|2|2\nm.2.2.1.9.1|4|"+c.text)
			r := mustPoll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: altering(t, agent.Address, c.alter)}))
			expect(t, r, map[string]float64{"interface_up p1": 1, "interface_up p2": 0})
		})
	}
}

func FuzzMend(f *testing.F) {
	f.Add([]byte("\x30\x1d\x02\x01\x01\x04\x01c\xa2\x15\x02\x01\x01\x02\x01\x00\x02\x01\x00\x30\x0a\x30\x08\x06\x04\x2b\x06\x01\x00\x02\x00\x00"))
	f.Fuzz(func(t *testing.T, packet []byte) {
		mended := client.Mend(bytes.Clone(packet))
		if len(mended) > len(packet) || !bytes.Equal(client.Mend(bytes.Clone(mended)), mended) {
			t.Errorf("%x becomes %x", packet, mended)
		}
	})
}
