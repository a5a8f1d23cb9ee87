package client

import (
	"net"

	"github.com/gosnmp/gosnmp"
)

// mendingConn is a connection that passes each reply through Mend.
type mendingConn struct{ net.Conn }

func (m mendingConn) Read(b []byte) (int, error) {
	n, err := m.Conn.Read(b)
	return len(Mend(b[:n])), err
}

// Mend repairs a packet in place, so that gosnmp accepts the oddities that Net-SNMP accepts. It
// cuts off any padding after the message. It turns each value that cannot be decoded into a Null,
// since gosnmp would otherwise drop all the other values. It changes no byte within an SNMPv3
// message, since such a message is signed.
func Mend(packet []byte) []byte {
	message, padding, ok := cutElement(packet)
	if !ok {
		return packet
	}
	packet = packet[:len(packet)-len(padding)]

	version, rest, _ := cutElement(message)
	if len(version) != 1 || gosnmp.SnmpVersion(version[0]) > gosnmp.Version2c {
		return packet
	}

	_, rest, _ = cutElement(rest) // skip the community
	pduFields, _, _ := cutElement(rest)
	var bindings []byte // the variable bindings are the last field of every PDU
	for len(pduFields) > 0 {
		bindings, pduFields, _ = cutElement(pduFields)
	}

	for len(bindings) > 0 {
		var binding []byte
		binding, bindings, _ = cutElement(bindings)
		// A binding is an OID followed by its value.
		_, value, _ := cutElement(binding)
		if content, _, ok := cutElement(value); ok && !isDecodable(gosnmp.Asn1BER(value[0]), content) {
			value[0] = byte(gosnmp.Null)
		}
	}
	return packet
}

// cutElement returns the content of the first BER element in b, and the bytes after that element.
// ok is false if the element is truncated or its length takes more than four bytes.
func cutElement(b []byte) (content, rest []byte, ok bool) {
	if len(b) < 2 {
		return nil, nil, false
	}

	start := 2
	length := uint64(b[1])
	if length > 0x7f { // the long form: the low bits count the bytes of the length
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

// isDecodable reports whether Mend can leave a value as it is. An IP address that is too short is
// left too, so a reply that contains one stays malformed.
func isDecodable(tag gosnmp.Asn1BER, content []byte) bool {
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
