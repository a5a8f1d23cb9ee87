package engine

import (
	"encoding/binary"
	"time"

	"tailscale.com/disco"
	"tailscale.com/net/packet"
)

// onDisco records which peers ping this machine. It sees every disco (path discovery) message that
// a peer has encrypted for us. It is installed as magicsock's packet capture hook, because the
// library reveals incoming pings nowhere else. The frame has the format of disco.ToPCAPFrame:
//
//	flag 1 | relay key 32 | port 2 | length 2 | address | length 2 | message
func (e *Engine) onDisco(_ packet.CapturePath, _ time.Time, frame []byte, _ packet.CaptureMeta) {
	const addrLenOffset = 1 + 32 + 2
	if len(frame) < addrLenOffset+2 {
		return
	}
	messageOffset := addrLenOffset + 2 + int(binary.LittleEndian.Uint16(frame[addrLenOffset:])) + 2
	if len(frame) < messageOffset {
		return
	}

	msg, err := disco.Parse(frame[messageOffset:])
	if err != nil {
		return
	}

	// The node key is not verified. A false key only makes us ping the peer that it names, at most
	// once a second.
	if ping, ok := msg.(*disco.Ping); ok {
		if _, known := e.view.Load().byKey[ping.NodeKey]; known {
			e.tunnels.onPing(ping.NodeKey)
		}
	}
}
