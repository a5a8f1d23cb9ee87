package trust

import "net/netip"

// DeviceByAddress finds the machine that most recently had an overlay address, revoked or not.
func (l *Log) DeviceByAddress(a netip.Addr) (Device, bool) {
	if id, ok := l.addresses.get(a.AsSlice()); ok {
		return l.Device(id)
	}

	if prefix := l.mesh.Prefix(); prefix.Contains(a) {
		// The rest of the address is the start of the NodeID.
		for d := range valuesUnder(l.devices, a.AsSlice()[prefix.Bits()/8:]) {
			return l.Device(d.ID)
		}
	}
	return Device{}, false
}
