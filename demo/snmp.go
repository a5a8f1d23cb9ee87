package demo

import (
	"context"
	"encoding/asn1"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The BER tags of SNMPv2c (RFC 3416).
const (
	tagOctetString  = 0x04
	tagSequence     = 0x30
	tagCounter32    = 0x41
	tagGauge32      = 0x42
	tagTimeTicks    = 0x43
	tagCounter64    = 0x46
	tagNoSuchObject = 0x80
	tagEndOfMIBView = 0x82
	tagGetRequest   = 0xa0
	tagResponse     = 0xa2
	tagGetBulk      = 0xa5
)

// maxRepetitions bounds the rows of one answer to GetBulk.
const maxRepetitions = 50

// mib is the objects of a simulated device, sorted by OID.
type mib []object

// object is one variable. Its value is encoded in BER.
type object struct {
	oid   asn1.ObjectIdentifier
	value []byte
}

// set adds an object, or replaces its value. The OID is a format for fmt.Sprintf.
func (m *mib) set(value []byte, oid string, indexes ...any) {
	id := parseOID(fmt.Sprintf(oid, indexes...))
	i, found := m.search(id)
	if found {
		(*m)[i].value = value
		return
	}
	*m = slices.Insert(*m, i, object{id, value})
}

func (m *mib) search(oid asn1.ObjectIdentifier) (index int, found bool) {
	return slices.BinarySearchFunc(*m, oid, func(o object, oid asn1.ObjectIdentifier) int { return slices.Compare(o.oid, oid) })
}

// get returns the object with this OID.
func (m *mib) get(oid asn1.ObjectIdentifier) object {
	if i, found := m.search(oid); found {
		return (*m)[i]
	}
	return object{oid, berElement(tagNoSuchObject)}
}

// next returns the object that follows the OID, after skipping some.
func (m *mib) next(oid asn1.ObjectIdentifier, skip int) object {
	i, found := m.search(oid)
	if found {
		i++
	}
	if i+skip < len(*m) {
		return (*m)[i+skip]
	}
	return object{oid, berElement(tagEndOfMIBView)}
}

// snmpRequest is a Get, GetNext or GetBulk. The fields mirror the PDU.
type snmpRequest struct {
	ID, NonRepeaters, MaxRepetitions int
	Variables                        []struct {
		OID   asn1.ObjectIdentifier
		Value asn1.RawValue
	}
}

// answer returns the response to a packet, or nil if the packet is no request. Any community
// will do. Every variable of a GetBulk is repeated, since pollers ask for no others.
func (m *mib) answer(packet []byte) []byte {
	var message struct {
		Version   int
		Community []byte
		PDU       asn1.RawValue
	}
	if _, err := asn1.Unmarshal(packet, &message); err != nil {
		return nil
	}
	var request snmpRequest
	if _, err := asn1.Unmarshal(berElement(tagSequence, message.PDU.Bytes), &request); err != nil {
		return nil
	}
	operation := message.PDU.FullBytes[0]
	rows := 1
	if operation == tagGetBulk {
		rows = min(request.MaxRepetitions, maxRepetitions)
	}
	var variables [][]byte
	for row := range rows {
		for _, asked := range request.Variables {
			found := m.next(asked.OID, row)
			if operation == tagGetRequest {
				found = m.get(asked.OID)
			}
			variables = append(variables, berElement(tagSequence, berOID(found.oid), found.value))
		}
	}
	noError := berInteger(0)
	pdu := berElement(tagResponse, berInteger(request.ID), noError, noError, berElement(tagSequence, variables...))
	return berElement(tagSequence, berInteger(message.Version), berString(string(message.Community)), pdu)
}

// serveSNMP runs an agent on a loopback address until the demo ends, and returns its address and
// port. Before an answer, update brings the objects up to date.
func (d *Demo) serveSNMP(address string, update func(m *mib, now time.Time)) (string, error) {
	var lc net.ListenConfig
	conn, err := lc.ListenPacket(d.ctx, "udp", net.JoinHostPort(address, "0"))
	if err != nil {
		return "", fmt.Errorf("simulate a device at %s: %w", address, err)
	}
	d.group.Go(func() error {
		defer context.AfterFunc(d.ctx, func() { _ = conn.Close() })()
		var objects mib
		var updated time.Time
		packet := make([]byte, 8<<10)
		for {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return d.ctx.Err() // the poller reports a device that has stopped for another reason
			}
			if now := time.Now(); now.Sub(updated) > time.Second { // once for each poll
				update(&objects, now)
				updated = now
			}
			if response := objects.answer(packet[:n]); response != nil {
				_, _ = conn.WriteTo(response, from) // the poller asks again
			}
		}
	})
	return conn.LocalAddr().String(), nil
}

func parseOID(dotted string) asn1.ObjectIdentifier {
	var oid asn1.ObjectIdentifier
	for part := range strings.SplitSeq(dotted, ".") {
		number, _ := strconv.Atoi(part) // OIDs are constants of this package
		oid = append(oid, number)
	}
	return oid
}

// berElement encodes the parts, one after the other, as the content of one element.
func berElement(tag byte, parts ...[]byte) []byte {
	element, _ := asn1.Marshal(asn1.RawValue{Bytes: slices.Concat(parts...)}) // raw bytes always encode
	element[0] = tag
	return element
}

func berString(text string) []byte { return berElement(tagOctetString, []byte(text)) }

func berInteger(n int) []byte {
	element, _ := asn1.Marshal(n) // every integer encodes
	return element
}

func berOID(oid asn1.ObjectIdentifier) []byte {
	element, _ := asn1.Marshal(oid) // it is a constant, or was decoded before
	return element
}

// berUnsigned encodes a counter, a gauge or time ticks. A type of 32 bits wraps around.
func berUnsigned(tag byte, n uint64) []byte {
	if tag != tagCounter64 {
		n %= 1 << 32
	}
	content := binary.BigEndian.AppendUint64([]byte{0}, n)
	for len(content) > 1 && content[0] == 0 && content[1] < 0x80 {
		content = content[1:]
	}
	return berElement(tag, content)
}
