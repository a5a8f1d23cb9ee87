package mib

import (
	"cmp"
	"context"
	"math"
	"strings"
	"time"

	"warren/programs/poller/snmp/client"
)

// SysUpTime is the OID of the agent's uptime, in hundredths of a second.
const SysUpTime = ".1.3.6.1.2.1.1.3.0"

const (
	systemGroup    = ".1.3.6.1.2.1.1"
	hrSystemUptime = ".1.3.6.1.2.1.25.1.1.0"
	snmpEngineTime = ".1.3.6.1.6.3.10.2.1.3.0"
	enterprises    = ".1.3.6.1.4.1"
)

// ticksWrap is the time after which TimeTicks start over: 497 days.
const ticksWrap = 1 << 32 * 10 * time.Millisecond

// System is the system group (RFC 3418), of which an agent may lack any part.
type System struct {
	Description, ObjectID, Contact, Name, Location string
	// Uptime is the operating system's uptime if the agent gives it, and otherwise the agent's own.
	Uptime time.Duration

	hasHostMIB bool // the agent has hrSystemUptime, and so HOST-RESOURCES-MIB
}

// ReadSystem reads the system group. uptime is the agent's sysUpTime, which the caller has read.
func ReadSystem(ctx context.Context, c *client.Client, uptime client.Value) (System, error) {
	v, err := c.Get(ctx, systemGroup+".1.0", systemGroup+".2.0", systemGroup+".4.0", systemGroup+".5.0", systemGroup+".6.0", hrSystemUptime, snmpEngineTime)
	s := System{
		Description: v[0].Text(), ObjectID: valueAsOID(v[1]), Contact: v[2].Text(), Name: v[3].Text(), Location: v[4].Text(),
		hasHostMIB: v[5].Exists(),
	}

	// Both uptimes wrap, so correct each with the help of another clock.
	agentUptime := Ticks(uptime)
	hostUptime := Ticks(v[5])
	if agentUptime > 0 {
		engineTime := time.Duration(v[6].Int()) * time.Second
		agentUptime = unwrapTicks(agentUptime, engineTime)
	}
	if s.enterpriseNumber() == enterpriseMicrosoft {
		hostUptime = windowsUptime(hostUptime, agentUptime)
	} else if hostUptime > 0 {
		hostUptime = unwrapTicks(hostUptime, agentUptime)
	}
	s.Uptime = cmp.Or(hostUptime, agentUptime)
	return s, err
}

// unwrapTicks corrects an uptime that may have wrapped. reference is the time on another clock that
// was started at about the same moment. unwrapTicks adds the number of wraps that brings ticks
// close to reference. If no number does that, it returns ticks unchanged, since some SNMP engines
// give the date instead of an uptime.
func unwrapTicks(ticks, reference time.Duration) time.Duration {
	const (
		maxWraps = 10
		maxDrift = 36 * time.Hour
	)

	wraps := int(math.Round(float64(reference-ticks) / float64(ticksWrap)))
	if unwrapped := ticks + time.Duration(wraps)*ticksWrap; wraps > 0 && wraps <= maxWraps && (unwrapped-reference).Abs() < maxDrift {
		return unwrapped
	}
	return ticks
}

// windowsUptime returns the true uptime for ticks, the hrSystemUptime of a Windows machine. Windows
// counts milliseconds there instead of hundredths of a second, so the value wraps after 49 days.
// The number of wraps follows from agentUptime, since the system has been up for at least as long
// as its agent.
func windowsUptime(ticks, agentUptime time.Duration) time.Duration {
	const maxDrift = 10 * time.Minute
	uptime := ticks / 10
	// Some agents do count hundredths, as the MIB says.
	followsMIB := uptime < agentUptime && (ticks-agentUptime).Abs() < maxDrift
	if ticks == 0 || followsMIB {
		return ticks
	}

	for uptime < agentUptime-maxDrift {
		uptime += ticksWrap / 10
	}
	return uptime
}

// Ticks converts TimeTicks to a duration. It returns 0 for a value that is not a count.
func Ticks(v client.Value) time.Duration {
	n, _ := v.Count()
	return time.Duration(uint32(n)) * 10 * time.Millisecond
}

// valueAsOID returns a value as an OID with a leading dot, even if the agent has sent it as text.
func valueAsOID(v client.Value) string {
	if text := v.Text(); text != "" {
		return "." + strings.TrimPrefix(text, ".")
	}
	return ""
}

// enterpriseNumber returns the maker's number in IANA's list, which is part of sysObjectID.
func (s System) enterpriseNumber() string {
	rest, _ := client.Below(s.ObjectID, enterprises)
	number, _, _ := strings.Cut(rest, ".")
	return number
}

// vendorName returns the maker's name, or "" if its enterprise number is not listed here.
func (s System) vendorName() string {
	return map[string]string{
		"9": "Cisco", "11": "HP", "43": "3Com", "171": "D-Link", "207": "Allied Telesis", "236": "Samsung", "253": "Xerox", "318": "APC",
		"367": "Ricoh", "476": "Vertiv", "534": "Eaton", "641": "Lexmark", "674": "Dell", "705": "Eaton", "789": "NetApp", "850": "Tripp Lite",
		"890": "Zyxel", "1129": "Toshiba", "1248": "Epson", "1347": "Kyocera", "1588": "Brocade", "1602": "Canon", "1916": "Extreme Networks",
		"1991": "Brocade", "2001": "OKI", "2011": "Huawei", "2356": "LANCOM", "2385": "Sharp", "2435": "Brother", "2636": "Juniper",
		"3808": "CyberPower", "4526": "Netgear", "4881": "Ruijie", "5227": "Buffalo", "6486": "Alcatel-Lucent", "6574": "Synology",
		"10642": "Zebra", "11863": "TP-Link", "12124": "Isilon", "12356": "Fortinet", "14823": "Aruba", "14988": "MikroTik",
		"18334": "Konica Minolta", "24681": "QNAP", "25461": "Palo Alto Networks", "25506": "H3C", "29671": "Meraki", "30065": "Arista",
		"41112": "Ubiquiti", "44738": "Asustor", "47196": "Aruba", "50536": "iXsystems", "55062": "QNAP",
	}[s.enterpriseNumber()]
}
