package porttest

import (
	"net"
	"testing"
)

func TestAReservedBlockIsUsableAndNotGivenTwice(t *testing.T) {
	first := Port(t)
	if tryReserve(first) != nil {
		t.Fatalf("the block at %d was reserved twice", first)
	}
	for port := first; port < first+usablePorts; port++ {
		if !isFree(port) {
			t.Errorf("port %d of the block is not free", port)
		}
	}
}

func TestABlockWithAPortInUseIsPassedOver(t *testing.T) {
	block, err := Take()
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.ListenPacket("udp", loopbackAddress(block.Port+usablePorts-1))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	block.Release()
	if tryReserve(block.Port) != nil {
		t.Errorf("the block at %d was reserved although %s is in use", block.Port, socket.LocalAddr())
	}
}
