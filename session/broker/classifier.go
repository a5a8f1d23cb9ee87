package broker

import (
	"bytes"
	"net/netip"
	"time"
)

const (
	// dataHeaders is the least that DTLS and SCTP add to the data in a packet.
	dataHeaders = 37 + 12 + 16
	// tunnelHeaders is what the tag, the overlay and WireGuard over IPv4 add to a packet.
	tunnelHeaders = tagSize + 48 + 60
	// maxHeaderError is by how much longer headers and padding can inflate the estimate of a message.
	maxHeaderError = 128
	// smallPacket is the size below which a packet is cheap to repeat.
	smallPacket = 300
	// maxAckPacket is the size of an acknowledgement that reports sixteen gaps.
	maxAckPacket = dataHeaders + 16*4
	// batchGap is the longest pause between packets that SCTP writes in one go.
	batchGap = 300 * time.Microsecond
)

// packetKind is a guess of what an encrypted packet holds.
type packetKind int

const (
	controlPacket packetKind = iota // mostly an acknowledgement
	smallMessage
	bulkData
	retransmission
)

type outgoingPacket struct {
	data []byte
	to   netip.AddrPort
	kind packetKind
	end  int64 // the offset in the stream at or before which its data ends

	// isNewLoss marks the first retransmission of a batch.
	isNewLoss bool
	// possibleRetransmission is an earlier packet that may have been confused with this one.
	possibleRetransmission []byte
}

func (p outgoingPacket) sizeOnLink() int { return len(p.data) + tunnelHeaders }

// classifier tells SCTP's packets apart by their sizes. The stream announces each message, so the
// packets that follow hold new data until the message is used up, and any other large packet is a
// retransmission. A wrong guess can cost time, but no data.
type classifier struct {
	// These are offsets in the stream's bytes.
	announced int64 // handed to SCTP
	packed    int64 // seen in packets
	acked     int64
	bulkEnd   int64 // the end of the newest bulkData

	inMessage    bool // packed is in the middle of a message
	writtenAt    time.Time
	batchHasLoss bool
	firstOfBatch []byte // empty unless the batch began with bulkData
}

// classifyPacket describes a packet, and counts its new data as packed.
func (c *classifier) classifyPacket(now time.Time, data []byte, to netip.AddrPort) outgoingPacket {
	p := outgoingPacket{data: data, to: to, kind: c.guessKind(len(data))}
	if p.kind == smallMessage || p.kind == bulkData {
		c.packed = min(c.packed+int64(len(data)-dataHeaders), c.announced)
		c.inMessage = c.packed < c.announced && len(data) >= fullPacket
	}
	if p.kind == bulkData {
		c.bulkEnd = c.packed
	}
	p.end = c.packed

	if now.Sub(c.writtenAt) > batchGap {
		c.batchHasLoss = false
		c.firstOfBatch = c.firstOfBatch[:0]
		if p.kind == bulkData {
			c.firstOfBatch = append(c.firstOfBatch, data...)
		}
	}
	c.writtenAt = now

	// pion writes some retransmissions before the new data of a batch, and others after it.
	if p.kind == retransmission && !c.batchHasLoss {
		c.batchHasLoss = true
		p.isNewLoss = true
		p.possibleRetransmission = bytes.Clone(c.firstOfBatch)
	}
	return p
}

func (c *classifier) guessKind(size int) packetKind {
	payload := int64(size - dataHeaders)
	unpacked := c.announced - c.packed
	isNew := payload > 0 && unpacked > 0
	// Without unacknowledged bulk data, an excess comes from the headers of bundled small messages.
	mayBeResent := c.acked < c.bulkEnd && size > maxAckPacket
	exceedsMessage := c.inMessage && payload > unpacked+maxHeaderError

	switch {
	case mayBeResent && (!isNew || exceedsMessage):
		return retransmission
	case !isNew:
		return controlPacket
	case !c.inMessage && size < smallPacket:
		return smallMessage
	default:
		return bulkData
	}
}
