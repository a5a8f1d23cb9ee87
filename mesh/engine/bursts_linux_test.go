package engine

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/tailscale/wireguard-go/tun"
)

// pipeDevice is a fake of the kernel's device, from which a pipe's bytes are read.
type pipeDevice struct {
	tun.GRODevice
	file *os.File
}

func (d pipeDevice) File() *os.File { return d.file }

func (d pipeDevice) Read(buffers [][]byte, sizes []int, offset int) (n int, err error) {
	if sizes[0], err = d.file.Read(buffers[0][offset:]); err != nil {
		return 0, err
	}
	return 1, nil
}

func (pipeDevice) Write(packets [][]byte, _ int) (int, error) { return len(packets), nil }

func TestAPeerHoldsNoBuffersAfterItsPacketsAreWritten(t *testing.T) {
	for name, device := range map[string]tun.Device{"kernel": newBurstDevice(pipeDevice{}, 1280), "userspace": newUserDevice(new(guard))} {
		batch := [][]byte{make([]byte, 40), make([]byte, 40)}
		n, err := device.Write(batch[:1], 0)
		if n != 1 || err != nil || batch[0] != nil || batch[1] != nil {
			t.Errorf("%s: wrote %d packets with error %v, and the batch is still %v", name, n, err, batch)
		}
	}
}

// TestBursts: runs of own packets are read in order and never taken for the kernel's,
// nor the kernel's for them, and a lone short one waits for nothing.
func TestBursts(t *testing.T) {
	const mtu, offset = 1280, 16
	device, kernel, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	defer kernel.Close()
	var injected []byte
	b := newBurstDevice(pipeDevice{file: device}, mtu)
	b.inject = func(packet []byte) error {
		injected = append(injected, packet[0])
		return nil
	}
	send := func(size int, names string) {
		for _, name := range []byte(names) {
			if err := b.sendPacket(bytes.Repeat([]byte{name}, size)); err != nil {
				t.Error(err)
			}
		}
	}
	buffers, sizes := [][]byte{make([]byte, 2*mtu), make([]byte, 2*mtu), make([]byte, 2*mtu)}, make([]int, 3)
	reads := func(want string, own bool) {
		t.Helper()
		var got []byte
		for len(got) < len(want) {
			n, err := b.Read(buffers, sizes, offset)
			if err != nil || b.readingOwn.Load() != own {
				t.Fatalf("reading %q: %v, and own is %t", want, err, b.readingOwn.Load())
			}
			for _, buffer := range buffers[:n] {
				got = append(got, buffer[offset])
			}
		}
		if string(got) != want {
			t.Errorf("read %q, want %q", got, want)
		}
	}

	send(100, "a")
	send(mtu, "bcde")
	send(100, "f")
	reads("bcd", true)
	send(100, "g")
	reads("efg", true)
	if !slices.Equal(sizes, []int{mtu, 100, 100}) {
		t.Errorf("their sizes are %v", sizes)
	}
	send(100, "h") // it must not overtake those that the tunnel still works on
	reads("h", true)
	if _, err := kernel.WriteString("k"); err != nil {
		t.Fatal(err)
	}
	reads("k", false)
	send(100, "l")
	go send(mtu, "mn") // nothing ends this run, and the reader may be waiting for the kernel
	reads("mn", true)
	if string(injected) != "al" {
		t.Errorf("%q were injected", injected)
	}
}
