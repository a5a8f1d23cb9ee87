package engine

import (
	"time"

	"tailscale.com/types/key"
)

// stuckAfter is how long the removal of a peer may take before outgoing packets are discarded to
// unblock it. A removal normally takes microseconds.
const stuckAfter = 50 * time.Millisecond

// removeWithoutDeadlock calls remove, which makes WireGuard remove a peer. WireGuard locks its peer
// list for that, and waits for the peer's receiving goroutine to end. That goroutine may have a
// reply to send: to a TSMP ping, a SYN that the rules refuse, or a packet for a closed port. It
// then waits for the device's reader, which needs the peer list:
//
//	removal (holds the list) -> receiver (has a reply) -> reader -> the list
//
// So removing a peer that floods us could stop all tunnels of this machine for good. To break the
// cycle, another goroutine reads and discards the replies if the removal takes too long.
func (e *Engine) removeWithoutDeadlock(remove func()) {
	done := make(chan struct{})
	watchdog := time.AfterFunc(stuckAfter, func() { e.discardOutbound(done) })
	remove()
	close(done)
	watchdog.Stop()
}

// discardOutbound reads and drops the packets that are going into the tunnels, until done is closed
// or the engine ends. It checks done only between reads, so it may drop one packet too many.
func (e *Engine) discardOutbound(done <-chan struct{}) {
	const offset = 64 // enough space for any header before the packet
	buffers := make([][]byte, e.tun.BatchSize())
	for i := range buffers {
		buffers[i] = make([]byte, offset+1<<16)
	}
	sizes := make([]int, len(buffers))

	for {
		select {
		case <-done:
			return
		default:
		}
		if _, err := e.tun.Read(buffers, sizes, offset); err != nil {
			return
		}
	}
}

// resetTunnel discards a tunnel's session keys, so that the next packet starts a handshake.
func (e *Engine) resetTunnel(k key.NodePublic) {
	e.removeWithoutDeadlock(func() { e.wg.ResetDevicePeer(k) })
}

// syncPeer makes WireGuard look up again whether k is a peer, and which addresses it may send from.
func (e *Engine) syncPeer(k key.NodePublic) {
	e.removeWithoutDeadlock(func() { e.wg.SyncDevicePeer(k) })
}
