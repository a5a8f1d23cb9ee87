package message

import (
	"bytes"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"net/netip"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/gosnmp/gosnmp"

	snmpclient "warren/programs/poller/snmp/client"
)

// The OIDs of standard objects.
const (
	sysUpTime                = ".1.3.6.1.2.1.1.3.0"
	snmpTrapOID              = ".1.3.6.1.6.3.1.1.4.1.0"
	usmStatsUnknownEngineIDs = ".1.3.6.1.6.3.15.1.1.4.0"
)

// receiveTrap records a trap or inform for each device whose credentials the packet carries. If no
// device accepts the packet, it counts as refused for all of them. receiveTrap returns the answer
// to send, or nil if there is none.
func (r *Receiver) receiveTrap(devices []*device, packet []byte, local netip.Addr) (answer []byte) {
	accepted := false
	for _, d := range devices {
		p := decodeTrap(d.trapClient, packet)
		if p == nil {
			continue
		}
		if p.PDUType == gosnmp.GetRequest {
			return answerDiscovery(p, local)
		}

		accepted = true
		// An inform that was dropped is not confirmed, so that the device sends it again.
		becameEvent := r.recordMessage(d, describeTrap(p))
		if becameEvent && p.PDUType == gosnmp.InformRequest {
			answer = confirmInform(p)
		}
	}

	if !accepted {
		for _, d := range devices {
			r.updateTally(d, func(t *tally) { t.incrementCount(refused, time.Now()) })
		}
	}
	return answer
}

// decodeTrap decodes a trap or inform that carries the client's credentials. It also decodes the
// GetRequest by which the sender of an SNMPv3 inform asks for the engine ID. It returns nil for any
// other packet.
func decodeTrap(client *gosnmp.GoSNMP, packet []byte) *gosnmp.SnmpPacket {
	if client == nil {
		return nil
	}

	p, err := client.UnmarshalTrap(snmpclient.Mend(bytes.Clone(packet)), true) // both calls change the packet in place
	if err != nil || (p.Version == gosnmp.Version3) != (client.Version == gosnmp.Version3) {
		return nil
	}

	isNotification := p.PDUType == gosnmp.Trap || p.PDUType == gosnmp.SNMPv2Trap || p.PDUType == gosnmp.InformRequest
	if p.Version != gosnmp.Version3 {
		if isNotification && subtle.ConstantTimeCompare([]byte(p.Community), []byte(client.Community)) == 1 {
			return p
		}
		return nil
	}

	// gosnmp checks the user and the digest, but only for the user security model. It also accepts
	// any security level. So the model and the level are checked here.
	user, ok := p.SecurityParameters.(*gosnmp.UsmSecurityParameters)
	if !ok || p.SecurityModel != gosnmp.UserSecurityModel {
		return nil
	}
	isDiscovery := p.PDUType == gosnmp.GetRequest && user.UserName == ""
	isSecureEnough := p.MsgFlags&gosnmp.AuthPriv >= client.MsgFlags&gosnmp.AuthPriv
	if isDiscovery || (isNotification && isSecureEnough) {
		return p
	}
	return nil
}

// engineID derives the poller's engine ID from a local address, as RFC 3411 allows, so that the ID
// stays the same after a restart.
func engineID(local netip.Addr) []byte {
	// The ID's format is 1 for an IPv4 address, and 2 for an IPv6 address.
	format := byte(2)
	if local.Is4() {
		format = 1
	}
	return append([]byte{0x80, 0, 0, 0, format}, local.AsSlice()...)
}

// answerDiscovery turns a discovery request (RFC 3414, section 4) into the report that gives the
// poller's engine ID, and returns the encoded report.
func answerDiscovery(p *gosnmp.SnmpPacket, local netip.Addr) []byte {
	p.ContextEngineID = string(engineID(local))
	p.PDUType = gosnmp.Report
	p.MsgFlags = gosnmp.NoAuthNoPriv
	p.SecurityParameters = &gosnmp.UsmSecurityParameters{AuthoritativeEngineID: p.ContextEngineID, AuthoritativeEngineBoots: 1, AuthoritativeEngineTime: 1}
	p.Variables = []gosnmp.SnmpPDU{{Name: usmStatsUnknownEngineIDs, Type: gosnmp.Counter32, Value: uint32(1)}}
	answer, _ := p.MarshalMsg() // without an answer, the device asks again
	return answer
}

// confirmInform turns an inform into its response, and returns the encoded response.
func confirmInform(p *gosnmp.SnmpPacket) []byte {
	p.PDUType = gosnmp.GetResponse
	p.Error = gosnmp.NoError
	p.ErrorIndex = 0
	p.MsgFlags = p.MsgFlags & gosnmp.AuthPriv
	if user, ok := p.SecurityParameters.(*gosnmp.UsmSecurityParameters); ok && p.MsgFlags == gosnmp.AuthPriv {
		user.PrivacyParameters = make([]byte, 8) // a salt must not be used twice
		_, _ = rand.Read(user.PrivacyParameters)
	}

	answer, _ := p.MarshalMsg() // without an answer, the device repeats the inform
	return answer
}

// describeTrap converts a trap to a message, whose text has the form "linkDown (OID): ifIndex.3=3,
// OID=VALUE".
func describeTrap(p *gosnmp.SnmpPacket) message {
	var oid string
	switch { // An SNMPv1 trap has no OID, so one is derived as in RFC 3584, section 3.1.
	case p.PDUType == gosnmp.Trap && p.GenericTrap < 6:
		oid = fmt.Sprintf("1.3.6.1.6.3.1.1.5.%d", p.GenericTrap+1)
	case p.PDUType == gosnmp.Trap:
		oid = fmt.Sprintf("%s.0.%d", p.Enterprise, p.SpecificTrap)
	}

	var values []string
	for _, v := range p.Variables {
		if v.Name == snmpTrapOID {
			oid = valueText(v)
		} else if v.Name != sysUpTime {
			values = append(values, objectName(v.Name)+"="+valueText(v))
		}
	}
	oid = strings.TrimPrefix(oid, ".")

	m := message{kind: "trap", subject: oid, text: "trap " + oid, severity: info}
	if name, severity := knownTrap(oid); name != "" {
		m.subject = name
		m.text = name + " (" + oid + ")"
		m.severity = severity
	}
	if len(values) > 0 {
		m.text += ": " + strings.Join(values, ", ")
	}
	return m
}

// knownTrap returns the name and severity of a trap from the standard MIBs or from APC. For any
// other trap, the name is "". Only a UPS's traps are critical. linkDown is not, because a link also
// goes down when somebody switches off a desktop computer.
func knownTrap(oid string) (name string, severity category) {
	switch oid {
	case "1.3.6.1.6.3.1.1.5.1":
		return "coldStart", warning
	case "1.3.6.1.6.3.1.1.5.2":
		return "warmStart", info
	case "1.3.6.1.6.3.1.1.5.3":
		return "linkDown", warning
	case "1.3.6.1.6.3.1.1.5.4":
		return "linkUp", info
	case "1.3.6.1.6.3.1.1.5.5":
		return "authenticationFailure", warning
	case "1.3.6.1.2.1.17.0.1":
		return "newRoot", warning
	case "1.3.6.1.2.1.17.0.2":
		return "topologyChange", info
	case "1.3.6.1.2.1.47.2.0.1":
		return "entConfigChange", info
	case "1.0.8802.1.1.2.0.0.1":
		return "lldpRemTablesChange", info
	case "1.3.6.1.2.1.43.18.2.0.1":
		return "printerV2Alert", warning
	case "1.3.6.1.2.1.33.2.1", "1.3.6.1.2.1.33.2.0.1":
		return "upsTrapOnBattery", critical
	case "1.3.6.1.2.1.33.2.3", "1.3.6.1.2.1.33.2.0.3":
		return "upsTrapAlarmEntryAdded", failure
	case "1.3.6.1.2.1.33.2.4", "1.3.6.1.2.1.33.2.0.4":
		return "upsTrapAlarmEntryRemoved", info
	case "1.3.6.1.4.1.318.0.5":
		return "upsOnBattery", critical
	case "1.3.6.1.4.1.318.0.7":
		return "lowBattery", critical
	case "1.3.6.1.4.1.318.0.9":
		return "powerRestored", info
	default:
		return "", info
	}
}

// objectName replaces the OID of a common object by its name and index, as in "ifIndex.3". It
// returns any other OID without the leading dot.
func objectName(oid string) string {
	for _, known := range [...][2]string{
		{".1.3.6.1.2.1.1.5.", "sysName."},
		{".1.3.6.1.2.1.2.2.1.1.", "ifIndex."},
		{".1.3.6.1.2.1.2.2.1.2.", "ifDescr."},
		{".1.3.6.1.2.1.2.2.1.7.", "ifAdminStatus."},
		{".1.3.6.1.2.1.2.2.1.8.", "ifOperStatus."},
		{".1.3.6.1.2.1.31.1.1.1.1.", "ifName."},
		{".1.3.6.1.2.1.31.1.1.1.18.", "ifAlias."},
		{".1.3.6.1.2.1.43.18.1.1.8.", "prtAlertDescription."},
	} {
		if index, ok := strings.CutPrefix(oid, known[0]); ok {
			return known[1] + index
		}
	}
	return strings.TrimPrefix(oid, ".")
}

// valueText returns a value as text. Bytes that are not text are written in hexadecimal.
func valueText(v gosnmp.SnmpPDU) string {
	switch value := v.Value.(type) {
	case nil:
		return ""
	case string:
		return strings.TrimPrefix(value, ".")
	case []byte:
		text := strings.TrimRight(string(value), "\x00")
		if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) && r != '\x1b' }) {
			return fmt.Sprintf("0x%x", value)
		}
		return text
	default:
		return fmt.Sprint(value)
	}
}
