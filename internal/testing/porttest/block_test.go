package porttest

import (
	"net"
	"testing"
)

func TestAReservedBlockIsUsableAndNotGivenTwice(t *testing.T) {
	first := Port(t)
	if reserve(first) != nil {
		t.Fatalf("the block at %d was reserved twice", first)
	}
	for port := first; port < first+usable; port++ {
		if !free(port) {
			t.Errorf("port %d of the block is not free", port)
		}
	}
}

func TestABlockWithAPortInUseIsPassedOver(t *testing.T) {
	block, err := Take()
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.ListenPacket("udp", loopback(block.Port+usable-1))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	block.Release()
	if reserve(block.Port) != nil {
		t.Errorf("the block at %d was reserved although %s is in use", block.Port, socket.LocalAddr())
	}
}
