package engine

import (
	"bytes"
	"encoding/binary"

	"gvisor.dev/gvisor/pkg/buffer"
	"gvisor.dev/gvisor/pkg/tcpip"
	"gvisor.dev/gvisor/pkg/tcpip/header"
)

// maxGathered limits the size of a merged packet, whose length field has 16 bits.
const maxGathered = 1<<16 - 1

// packetRun is a single packet, or consecutive data segments of one TCP connection that can be
// merged into one packet (generic receive offload).
type packetRun struct {
	packets [][]byte // each packet starts at offset
	offset  int
	count   int     // how many of the packets belong to the run
	head    segment // the first segment, but with the size of the merged packet
}

// segment describes a TCP segment that may be merged: it has data, and no flags but ACK and PSH.
// The zero value stands for any other packet.
type segment struct {
	tcpStart, dataStart int // offsets of the TCP header and of its data
	size                int // length of the whole IP packet
	seq                 uint32
}

// gatherRun returns the longest run at the start of batch.
func gatherRun(batch [][]byte, offset int) packetRun {
	first := batch[0][offset:]
	head := parseSegment(first)
	r := packetRun{packets: batch, offset: offset, count: 1, head: head}
	r.head.size = len(first)
	if head.dataStart == 0 { // the first packet cannot be merged
		return r
	}

	// A segment with PSH, or one that is shorter than the first, is the last of its run.
	isLast := hasPushFlag(first, head)
	for !isLast && r.count < len(batch) {
		p := batch[r.count][offset:]
		s := parseSegment(p)
		dataLen := s.size - s.dataStart
		fits := s.dataStart != 0 && s.size <= head.size && r.head.size+dataLen <= maxGathered
		nextSeq := head.seq + uint32(r.head.size-head.dataStart) // an IP packet's size fits a uint32
		if !fits || s.seq != nextSeq || !sameHeaders(first, p, head, s) {
			return r
		}

		isLast = s.size < head.size || hasPushFlag(p, s)
		r.head.size += dataLen
		r.count++
	}
	return r
}

// parseSegment parses an untrusted packet. It returns the zero segment if p cannot be merged.
func parseSegment(p []byte) segment {
	s := segment{size: len(p)}
	switch {
	case len(p) >= header.IPv4MinimumSize && p[0] == 4<<4|5: // IPv4 without options
		s.tcpStart = header.IPv4MinimumSize
		ip := header.IPv4(p)
		isFragment := ip.More() || ip.FragmentOffset() != 0
		if ip.TransportProtocol() != header.TCPProtocolNumber || int(ip.TotalLength()) != len(p) || isFragment {
			return segment{}
		}
	case len(p) >= header.IPv6MinimumSize && p[0]>>4 == 6:
		s.tcpStart = header.IPv6MinimumSize
		ip := header.IPv6(p)
		if ip.TransportProtocol() != header.TCPProtocolNumber || int(ip.PayloadLength()) != len(p)-s.tcpStart {
			return segment{}
		}
	default:
		return segment{}
	}

	if len(p) < s.tcpStart+header.TCPMinimumSize {
		return segment{}
	}
	tcp := header.TCP(p[s.tcpStart:])
	s.dataStart = s.tcpStart + int(tcp.DataOffset())
	s.seq = tcp.SequenceNumber()
	if tcp.DataOffset() < header.TCPMinimumSize || s.dataStart >= len(p) || tcp.Flags()&^header.TCPFlagPsh != header.TCPFlagAck {
		return segment{}
	}
	return s
}

func hasPushFlag(p []byte, s segment) bool {
	return header.TCP(p[s.tcpStart:]).Flags()&header.TCPFlagPsh != 0
}

// sameHeaders compares the header fields that merged segments must share. It ignores lengths,
// IPv4's identification, the sequence number and checksums.
func sameHeaders(a, b []byte, sa, sb segment) bool {
	if sa.tcpStart != sb.tcpStart || sa.dataStart != sb.dataStart {
		return false
	}

	ports := sa.tcpStart
	ack := sa.tcpStart + 8
	window := sa.tcpStart + 14
	options := sa.tcpStart + header.TCPMinimumSize
	same := func(from, to int) bool { return bytes.Equal(a[from:to], b[from:to]) }

	// The gaps are IPv4's length and identification (bytes 2 to 5) and checksum (10 and 11), and
	// IPv6's payload length (4 and 5).
	if sa.tcpStart == header.IPv4MinimumSize {
		if !same(0, 2) || !same(6, 10) || !same(12, 20) {
			return false
		}
	} else if !same(0, 4) || !same(6, 40) {
		return false
	}

	sameFixedFields := same(ports, ports+4) && same(ack, ack+4) && same(window, window+2)
	return sameFixedFields && same(options, sa.dataStart)
}

// networkProtocol returns the run's IP version, or false if it is neither IPv4 nor IPv6.
func (r packetRun) networkProtocol() (tcpip.NetworkProtocolNumber, bool) {
	switch p := r.packets[0][r.offset:]; {
	case len(p) > 0 && p[0]>>4 == 4:
		return header.IPv4ProtocolNumber, true
	case len(p) > 0 && p[0]>>4 == 6:
		return header.IPv6ProtocolNumber, true
	}
	return 0, false
}

// mergedPacket returns a copy of the run as one packet.
func (r packetRun) mergedPacket() *buffer.View {
	v := buffer.NewView(r.head.size)
	_, _ = v.Write(r.packets[0][r.offset:]) // writing to memory cannot fail
	if r.count == 1 {
		return v
	}

	for _, p := range r.packets[1:r.count] {
		_, _ = v.Write(p[r.offset+r.head.dataStart:])
	}

	// Give the first segment's headers the last segment's PSH flag, and the new length.
	whole := v.AsSlice()
	if last := r.packets[r.count-1][r.offset:]; hasPushFlag(last, r.head) {
		header.TCP(whole[r.head.tcpStart:]).SetFlags(uint8(header.TCPFlagAck | header.TCPFlagPsh))
	}
	if r.head.tcpStart == header.IPv4MinimumSize {
		binary.BigEndian.PutUint16(whole[2:], uint16(len(whole)))
	} else {
		binary.BigEndian.PutUint16(whole[4:], uint16(len(whole)-r.head.tcpStart))
	}
	return v
}
