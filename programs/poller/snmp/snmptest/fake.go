package snmptest

import (
	"cmp"
	"encoding/hex"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/gosnmp/gosnmp"

	"warren/programs/poller/snmp/client"
)

// Fault makes a Fake misbehave. It may change the reply to a request, and reports whether the reply
// is to be sent.
type Fault func(request, reply *gosnmp.SnmpPacket) bool

// Fake is an agent for SNMPv1 and v2c that accepts any community.
type Fake struct {
	Address string

	mu       sync.Mutex
	values   []gosnmp.SnmpPDU // sorted by OID
	fault    Fault
	requests int
}

// NewFake starts an agent that serves the recordings until the test ends. Load describes their
// format.
func NewFake(t testing.TB, recordings ...string) *Fake {
	conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	f := &Fake{Address: conn.LocalAddr().String()}
	f.Load(recordings...)

	var serving sync.WaitGroup
	serving.Go(func() {
		buffer := make([]byte, 64<<10)
		for n, from, err := conn.ReadFrom(buffer); err == nil; n, from, err = conn.ReadFrom(buffer) {
			if reply := f.buildReply(buffer[:n]); reply != nil {
				_, _ = conn.WriteTo(reply, from) // a reply that is too long is lost, as on a network
			}
		}
	})

	t.Cleanup(func() {
		conn.Close()
		serving.Wait()
	})
	return f
}

// Load replaces all values with the recordings, which are lines of OID|TAG|VALUE as snmpsim reads
// them, in any order. If two lines have the same OID, the later one wins. A line without a tag
// removes the value.
func (f *Fake) Load(recordings ...string) {
	byOID := map[string]gosnmp.SnmpPDU{}
	for line := range strings.SplitSeq(strings.Join(recordings, "\n"), "\n") {
		if parts := strings.SplitN(strings.TrimLeft(line, "\t"), "|", 3); len(parts) == 3 {
			byOID["."+parts[0]] = parsePDU("."+parts[0], parts[1], parts[2])
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.values = nil
	for _, pdu := range byOID {
		if pdu.Value != nil {
			f.values = append(f.values, pdu)
		}
	}
	slices.SortFunc(f.values, func(a, b gosnmp.SnmpPDU) int { return client.Compare(a.Name, b.Name) })
}

// parsePDU returns the value that one line of a recording stands for. tag is the number of the
// value's BER type, with the suffix "x" if text is in hexadecimal. The result's Value is nil if the
// tag is missing or not supported.
func parsePDU(oid, tag, text string) gosnmp.SnmpPDU {
	tag, isHex := strings.CutSuffix(tag, "x")
	if decoded, err := hex.DecodeString(text); isHex && err == nil {
		text = string(decoded)
	}

	berType, _ := strconv.ParseUint(tag, 10, 8)
	pdu := gosnmp.SnmpPDU{Name: oid, Type: gosnmp.Asn1BER(berType)}
	unsigned, _ := strconv.ParseUint(text, 10, 64)
	switch pdu.Type {
	case gosnmp.Integer:
		n, _ := strconv.ParseInt(text, 10, 32)
		pdu.Value = int(n)
	case gosnmp.OctetString:
		pdu.Value = []byte(text)
	case gosnmp.ObjectIdentifier:
		pdu.Value = text
	case gosnmp.IPAddress:
		if isHex {
			text = net.IP(text).String()
		}
		if net.ParseIP(text).To4() != nil {
			pdu.Value = text
		}
	case gosnmp.Counter32, gosnmp.Gauge32, gosnmp.TimeTicks:
		pdu.Value = uint32(unsigned)
	case gosnmp.Counter64:
		pdu.Value = unsigned
	default:
	}
	return pdu
}

// Break makes the agent pass each reply through fault. A nil fault restores normal replies.
func (f *Fake) Break(fault Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = fault
}

// Requests returns the number of requests that the agent has received since the last call of
// Requests.
func (f *Fake) Requests() (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n = f.requests
	f.requests = 0
	return n
}

// buildReply returns the encoded reply to a request packet, or nil if no reply is to be sent.
func (f *Fake) buildReply(packet []byte) []byte {
	request, err := (&gosnmp.GoSNMP{}).SnmpDecodePacket(packet)
	if err != nil {
		return nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests++

	reply := &gosnmp.SnmpPacket{Version: request.Version, Community: request.Community, PDUType: gosnmp.GetResponse, RequestID: request.RequestID}
	// GET and GETNEXT take one round. GETBULK takes several, each of which moves on by one OID.
	for round := range int(cmp.Or(request.MaxRepetitions, 1)) {
		for n, variable := range request.Variables {
			i, found := slices.BinarySearchFunc(f.values, variable.Name, func(v gosnmp.SnmpPDU, oid string) int { return client.Compare(v.Name, oid) })
			missing := gosnmp.SnmpPDU{Name: variable.Name, Type: gosnmp.NoSuchObject}
			// GETNEXT and GETBULK ask for a successor of the OID, and not for the OID itself.
			if request.PDUType != gosnmp.GetRequest {
				i += round
				if found {
					i++
				}
				found = i < len(f.values)
				missing.Type = gosnmp.EndOfMibView
			}

			if found {
				reply.Variables = append(reply.Variables, f.values[i])
			} else {
				reply.Variables = append(reply.Variables, missing)
				if request.Version == gosnmp.Version1 && reply.Error == gosnmp.NoError {
					reply.Error = gosnmp.NoSuchName
					reply.ErrorIndex = uint8(n + 1)
				}
			}
		}
	}

	if f.fault != nil && !f.fault(request, reply) {
		return nil
	}

	encoded, err := reply.MarshalMsg()
	if err != nil {
		reply.Error = gosnmp.GenErr
		reply.Variables = request.Variables
		encoded, _ = reply.MarshalMsg()
	}
	return encoded
}
