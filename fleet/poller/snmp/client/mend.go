package client

import (
	"net"

	"github.com/gosnmp/gosnmp"
)

// mending is a connection whose replies are mended.
type mending struct{ net.Conn }

func (m mending) Read(b []byte) (int, error) {
	n, err := m.Conn.Read(b)
	return len(Mend(b[:n])), err
}

// Mend changes a packet in place, so that gosnmp accepts the oddities that Net-SNMP accepts. It
// cuts off what follows the message, and makes a Null of each value that cannot be decoded, which
// would lose all the others. It changes no byte of an SNMPv3 message, since that is signed.
func Mend(packet []byte) []byte {
	message, padding, ok := split(packet)
	if !ok {
		return packet
	}
	packet = packet[:len(packet)-len(padding)]
	version, rest, _ := split(message)
	if len(version) != 1 || gosnmp.SnmpVersion(version[0]) > gosnmp.Version2c {
		return packet
	}
	_, rest, _ = split(rest) // the community
	fields, _, _ := split(rest)
	var bindings []byte // the last field of every PDU
	for len(fields) > 0 {
		bindings, fields, _ = split(fields)
	}
	for len(bindings) > 0 {
		var binding []byte
		binding, bindings, _ = split(bindings)
		_, value, _ := split(binding)
		if content, _, ok := split(value); ok && !decodable(gosnmp.Asn1BER(value[0]), content) {
			value[0] = byte(gosnmp.Null)
		}
	}
	return packet
}

// split gives the content of the first BER element of b, and what follows that element.
func split(b []byte) (content, rest []byte, ok bool) {
	if len(b) < 2 {
		return nil, nil, false
	}
	start, length := 2, uint64(b[1])
	if length > 0x7f {
		start += int(length & 0x7f)
		if start > min(len(b), 6) {
			return nil, nil, false
		}
		length = 0
		for _, digit := range b[2:start] {
			length = length<<8 | uint64(digit)
		}
	}
	if length > uint64(len(b)-start) {
		return nil, nil, false
	}
	return b[start:][:length], b[start:][length:], true
}

// decodable also holds for an address that is too short, whose reply stays malformed.
func decodable(tag gosnmp.Asn1BER, content []byte) bool {
	n := len(content)
	switch tag {
	case gosnmp.Integer, gosnmp.Uinteger32:
		return n > 0 && n <= 8
	case gosnmp.ObjectIdentifier:
		return n > 0 && content[n-1] < 0x80
	case gosnmp.IPAddress:
		return n <= net.IPv4len || n == net.IPv6len
	case gosnmp.Opaque:
		return n > 0
	default:
		return true
	}
}
