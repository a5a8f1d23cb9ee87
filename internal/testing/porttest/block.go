package porttest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

const (
	firstPort   = 12000
	blockCount  = 1600
	usablePorts = 4
	blockSize   = usablePorts + 1
)

// Block is a range of reserved ports. It stays reserved until it is released or garbage-collected.
type Block struct {
	// Port is the first of the four ports.
	Port int

	// guard listens on the block's last port, which marks the block as reserved.
	guard net.Listener
}

// Take reserves a block. It is for callers that have no testing.TB.
func Take() (*Block, error) {
	start := rand.IntN(blockCount)
	for i := range blockCount {
		if block := tryReserve(firstPort + blockSize*((start+i)%blockCount)); block != nil {
			return block, nil
		}
	}
	return nil, fmt.Errorf("no ports from %d to %d are free; end the programs that hold them", firstPort, firstPort+blockCount*blockSize-1)
}

// Address returns the block's first port as HOST:PORT on loopback.
func (b *Block) Address() string { return loopbackAddress(b.Port) }

// Release lets other tests have the block.
func (b *Block) Release() { b.guard.Close() }

// Port reserves a block until the test ends, and returns its first port.
func Port(t testing.TB) int {
	t.Helper()
	block, err := Take()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(block.Release)
	return block.Port
}

// Address is like Port, but returns HOST:PORT on loopback.
func Address(t testing.TB) string {
	t.Helper()
	return loopbackAddress(Port(t))
}

func loopbackAddress(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// tryReserve reserves the block that begins at the port first. It returns nil if the block is
// already reserved or one of its ports is in use.
func tryReserve(first int) *Block {
	guard, err := net.Listen("tcp", loopbackAddress(first+usablePorts))
	if err != nil {
		return nil
	}

	for port := first; port < first+usablePorts; port++ {
		if !isFree(port) {
			guard.Close()
			return nil
		}
	}
	return &Block{Port: first, guard: guard}
}

func isFree(port int) bool {
	address := ":" + strconv.Itoa(port)
	stream, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	defer stream.Close()

	packets, err := net.ListenPacket("udp", address)
	if err != nil {
		return false
	}
	defer packets.Close()
	return true
}
