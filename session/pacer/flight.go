package pacer

import "time"

// flight lists the packets that are sent and not yet acknowledged, oldest first.
type flight struct {
	packets []sentPacket
	size    int   // of all packets
	end     int64 // the offset at which the newest packet's data ends
}

type sentPacket struct {
	sentAt time.Time
	size   int
	// middle is the offset of the middle of the packet's data. The caller's offsets are estimates,
	// so the packet counts as acknowledged from there on.
	middle int64
	// inFlight is the size of the flight when this packet had joined it.
	inFlight int
}

func (f *flight) add(now time.Time, size int, end int64) {
	f.size += size
	f.packets = append(f.packets, sentPacket{sentAt: now, size: size, middle: (f.end + end) / 2, inFlight: f.size})
	f.end = end
}

// acknowledge removes the packets before the offset total. It returns the newest of them, and the
// size of all.
func (f *flight) acknowledge(total int64) (newest sentPacket, size int) {
	for len(f.packets) > 0 && f.packets[0].middle < total {
		newest = f.packets[0]
		size += newest.size
		f.packets = f.packets[1:]
	}

	f.size -= size
	return newest, size
}

// hasOlder reports whether the flight has more than size bytes that were sent before t.
func (f *flight) hasOlder(t time.Time, size int) bool {
	for _, p := range f.packets {
		size -= p.size
		if size < 0 {
			return p.sentAt.Before(t)
		}
	}
	return false
}
