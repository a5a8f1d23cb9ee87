package porttest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

const (
	firstPort = 12000
	blocks    = 1600
	usable    = 4
	blockSize = usable + 1
)

// Block is reserved until it is released or collected as garbage.
type Block struct {
	// Port is the first of the four ports.
	Port int

	guard net.Listener
}

// Take reserves a block, for callers without a test.
func Take() (*Block, error) {
	start := rand.IntN(blocks)
	for i := range blocks {
		if block := reserve(firstPort + blockSize*((start+i)%blocks)); block != nil {
			return block, nil
		}
	}
	return nil, fmt.Errorf("no ports from %d to %d are free; end the programs that hold them", firstPort, firstPort+blocks*blockSize-1)
}

// Address is HOST:PORT of the first port on loopback.
func (b *Block) Address() string { return loopback(b.Port) }

// Release lets other tests have the block.
func (b *Block) Release() { b.guard.Close() }

// Port reserves a block until the test ends, and gives its first port.
func Port(t testing.TB) int {
	t.Helper()
	block, err := Take()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(block.Release)
	return block.Port
}

// Address is Port as HOST:PORT on loopback.
func Address(t testing.TB) string {
	t.Helper()
	return loopback(Port(t))
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// reserve returns nil where the block that begins at first is reserved or in use.
func reserve(first int) *Block {
	guard, err := net.Listen("tcp", loopback(first+usable))
	if err != nil {
		return nil
	}
	for port := first; port < first+usable; port++ {
		if !free(port) {
			guard.Close()
			return nil
		}
	}
	return &Block{Port: first, guard: guard}
}

func free(port int) bool {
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
