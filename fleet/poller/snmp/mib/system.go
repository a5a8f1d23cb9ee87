package mib

import (
	"cmp"
	"context"
	"math"
	"strings"
	"time"

	"warren/fleet/poller/snmp/client"
)

// SysUpTime counts hundredths of a second since the agent's start.
const SysUpTime = ".1.3.6.1.2.1.1.3.0"

const (
	systemGroup    = ".1.3.6.1.2.1.1"
	hrSystemUptime = ".1.3.6.1.2.1.25.1.1.0"
	snmpEngineTime = ".1.3.6.1.6.3.10.2.1.3.0"
	enterprises    = ".1.3.6.1.4.1"
)

// ticksWrap is the time after which TimeTicks begin anew: 497 days.
const ticksWrap = 1 << 32 * 10 * time.Millisecond

// System is the system group (RFC 3418), of which an agent may lack any part.
type System struct {
	Description, ObjectID, Contact, Name, Location string
	// Uptime is that of the operating system where the agent tells it, and otherwise its own.
	Uptime time.Duration

	host bool
}

// ReadSystem takes the agent's sysUpTime, which its caller has read.
func ReadSystem(ctx context.Context, c *client.Client, uptime client.Value) (System, error) {
	v, err := c.Get(ctx, systemGroup+".1.0", systemGroup+".2.0", systemGroup+".4.0", systemGroup+".5.0", systemGroup+".6.0", hrSystemUptime, snmpEngineTime)
	s := System{
		Description: v[0].Text(), ObjectID: oidOf(v[1]), Contact: v[2].Text(), Name: v[3].Text(), Location: v[4].Text(),
		host: v[5].Exists(),
	}
	agent, host := Ticks(uptime), Ticks(v[5])
	if agent > 0 {
		agent = unwrapped(agent, time.Duration(v[6].Int())*time.Second)
	}
	if s.enterprise() == microsoft {
		host = windowsUptime(host, agent)
	} else if host > 0 {
		host = unwrapped(host, agent)
	}
	s.Uptime = cmp.Or(host, agent)
	return s, err
}

// unwrapped adds the wraps that bring ticks close to another clock, which was started at about
// the same time. It adds none if no number of wraps does, since some engines give the date.
func unwrapped(ticks, other time.Duration) time.Duration {
	const mostWraps, drift = 10, 36 * time.Hour
	wraps := int(math.Round(float64(other-ticks) / float64(ticksWrap)))
	if whole := ticks + time.Duration(wraps)*ticksWrap; wraps > 0 && wraps <= mostWraps && (whole-other).Abs() < drift {
		return whole
	}
	return ticks
}

// windowsUptime corrects hrSystemUptime, in which Windows counts milliseconds, so that it wraps
// after 49 days. The system has been up for at least as long as its agent.
func windowsUptime(ticks, agent time.Duration) time.Duration {
	const drift = 10 * time.Minute
	uptime := ticks / 10
	if ticks == 0 || uptime < agent && (ticks-agent).Abs() < drift { // it keeps to the MIB after all
		return ticks
	}
	for uptime < agent-drift {
		uptime += ticksWrap / 10
	}
	return uptime
}

// Ticks reads TimeTicks; it is 0 for anything else.
func Ticks(v client.Value) time.Duration {
	n, _ := v.Count()
	return time.Duration(uint32(n)) * 10 * time.Millisecond
}

// oidOf also reads an OID that has come as text.
func oidOf(v client.Value) string {
	if text := v.Text(); text != "" {
		return "." + strings.TrimPrefix(text, ".")
	}
	return ""
}

// enterprise is the maker's number in IANA's list.
func (s System) enterprise() string {
	rest, _ := client.Below(s.ObjectID, enterprises)
	number, _, _ := strings.Cut(rest, ".")
	return number
}

func (s System) vendor() string {
	return map[string]string{
		"9": "Cisco", "11": "HP", "43": "3Com", "171": "D-Link", "207": "Allied Telesis", "236": "Samsung", "253": "Xerox", "318": "APC",
		"367": "Ricoh", "476": "Vertiv", "534": "Eaton", "641": "Lexmark", "674": "Dell", "705": "Eaton", "789": "NetApp", "850": "Tripp Lite",
		"890": "Zyxel", "1129": "Toshiba", "1248": "Epson", "1347": "Kyocera", "1588": "Brocade", "1602": "Canon", "1916": "Extreme Networks",
		"1991": "Brocade", "2001": "OKI", "2011": "Huawei", "2356": "LANCOM", "2385": "Sharp", "2435": "Brother", "2636": "Juniper",
		"3808": "CyberPower", "4526": "Netgear", "4881": "Ruijie", "5227": "Buffalo", "6486": "Alcatel-Lucent", "6574": "Synology",
		"10642": "Zebra", "11863": "TP-Link", "12124": "Isilon", "12356": "Fortinet", "14823": "Aruba", "14988": "MikroTik",
		"18334": "Konica Minolta", "24681": "QNAP", "25461": "Palo Alto Networks", "25506": "H3C", "29671": "Meraki", "30065": "Arista",
		"41112": "Ubiquiti", "44738": "Asustor", "47196": "Aruba", "50536": "iXsystems", "55062": "QNAP",
	}[s.enterprise()]
}
