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

// Fault may change a reply, and returns whether to send it.
type Fault func(request, reply *gosnmp.SnmpPacket) bool

// Fake is an agent for v1 and v2c that takes any community.
type Fake struct {
	Address string

	mu       sync.Mutex
	values   []gosnmp.SnmpPDU // sorted by OID
	fault    Fault
	requests int
}

// NewFake serves recordings until the test ends. Load describes their format.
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
			if reply := f.answer(buffer[:n]); reply != nil {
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
// them, in any order. Of two lines with the same OID the later counts, and a line without a tag
// removes the value.
func (f *Fake) Load(recordings ...string) {
	byOID := map[string]gosnmp.SnmpPDU{}
	for line := range strings.SplitSeq(strings.Join(recordings, "\n"), "\n") {
		if parts := strings.SplitN(strings.TrimLeft(line, "\t"), "|", 3); len(parts) == 3 {
			byOID["."+parts[0]] = valueOf("."+parts[0], parts[1], parts[2])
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

func valueOf(oid, tag, text string) gosnmp.SnmpPDU {
	tag, encoded := strings.CutSuffix(tag, "x")
	if decoded, err := hex.DecodeString(text); encoded && err == nil {
		text = string(decoded)
	}
	number, _ := strconv.ParseUint(tag, 10, 8)
	pdu := gosnmp.SnmpPDU{Name: oid, Type: gosnmp.Asn1BER(number)}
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
		if encoded {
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

// Break gives the agent a fault. nil removes the fault.
func (f *Fake) Break(fault Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = fault
}

// Requests returns the number of requests since its last call.
func (f *Fake) Requests() (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n = f.requests
	f.requests = 0
	return n
}

func (f *Fake) answer(packet []byte) []byte {
	request, err := (&gosnmp.GoSNMP{}).SnmpDecodePacket(packet)
	if err != nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests++
	reply := &gosnmp.SnmpPacket{Version: request.Version, Community: request.Community, PDUType: gosnmp.GetResponse, RequestID: request.RequestID}
	for round := range int(cmp.Or(request.MaxRepetitions, 1)) {
		for n, asked := range request.Variables {
			i, found := slices.BinarySearchFunc(f.values, asked.Name, func(v gosnmp.SnmpPDU, oid string) int { return client.Compare(v.Name, oid) })
			missing := gosnmp.SnmpPDU{Name: asked.Name, Type: gosnmp.NoSuchObject}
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
