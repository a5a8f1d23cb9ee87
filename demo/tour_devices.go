package demo

import (
	"fmt"
	"math"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
)

// The simulated switch and printer of the dental practice.
const (
	tourSwitch  = "dental-switch"
	tourPrinter = "reception-printer"

	switchAddress  = "127.0.10.2"
	printerAddress = "127.0.10.20"
	switchPorts    = 24
)

// The groups and tables that the simulated devices have.
const (
	systemGroup    = "1.3.6.1.2.1.1"
	ifEntry        = "1.3.6.1.2.1.2.2.1"
	ifXEntry       = "1.3.6.1.2.1.31.1.1.1"
	entityEntry    = "1.3.6.1.2.1.47.1.1.1.1"
	processorLoad  = "1.3.6.1.2.1.25.3.3.1.2.1"
	sensorEntry    = "1.3.6.1.2.1.99.1.1.1"
	suppliesEntry  = "1.3.6.1.2.1.43.11.1.1"
	pagesPrinted   = "1.3.6.1.2.1.43.10.2.1.4.1.1"
	lldpLocalPort  = "1.0.8802.1.1.2.1.3.7.1"
	lldpRemoteRow  = "1.0.8802.1.1.2.1.4.1.1"
	exampleProduct = "1.3.6.1.4.1.32473.1" // RFC 5612 reserves this enterprise for examples
)

// describe sets what a simulated device says of itself.
func (m *mib) describe(name, model, serial, location string, uptime time.Duration) {
	const chassisClass = 3
	m.set(berString(model), systemGroup+".1.0")
	m.set(berOID(parseOID(exampleProduct)), systemGroup+".2.0")
	m.set(berUnsigned(tagTimeTicks, uint64(uptime/(10*time.Millisecond))), systemGroup+".3.0")
	m.set(berString(name), systemGroup+".5.0")
	m.set(berString(location), systemGroup+".6.0")
	m.set(berInteger(chassisClass), entityEntry+".5.1")
	m.set(berString("4.2.1"), entityEntry+".10.1")
	m.set(berString(serial), entityEntry+".11.1")
	m.set(berString(model), entityEntry+".13.1")
}

// responseTime invents how long a poll has taken at an earlier time.
func responseTime(name string, at time.Time) *agentlessv1.Series {
	return &agentlessv1.Series{Name: series.ProbeSeconds, Value: 0.002 + 0.01*activity(name, at)}
}

// switchPort is a port with a cable in it.
type switchPort struct {
	number      int
	description string
	// neighbour is the name that LLDP hears there, if any.
	neighbour string
	// peak is the most that the port receives, in bytes a second.
	peak float64
}

func cabledPorts() []switchPort {
	return []switchPort{
		{1, "Server", "dental-server", 9e6},
		{2, "Reception", "reception-pc", 1.2e6},
		{3, "X-ray room", "xray-pc", 6e6},
		{4, "Printer", tourPrinter, 1.5e5},
		{7, "Phone, reception", "", 3e4},
		{8, "Phone, surgery", "", 2e4},
		{11, "Card terminal", "", 6e3},
		{14, "Wi-Fi, waiting room", "", 2.5e6},
		{24, "Uplink to the router", "", 7e6},
	}
}

func portName(number int) string { return fmt.Sprintf("Gi0/%d", number) }

// rates returns the bytes that the port receives and sends in a second.
func (p switchPort) rates(at time.Time) (received, sent float64) {
	return math.Round(p.peak * activity(p.description, at)), math.Round(0.6 * p.peak * activity(portName(p.number), at))
}

// simulatedSwitch counts the traffic of its ports.
type simulatedSwitch struct {
	booted, counted time.Time
	received, sent  [switchPorts + 1]float64 // bytes, by the number of the port
}

func switchLoad(at time.Time) float64    { return math.Round(4 + 20*activity(tourSwitch, at)) }
func switchCelsius(at time.Time) float64 { return math.Round(37 + 6*activity(tourSwitch, at)) }

const switchSensor = "Chassis"

func (s *simulatedSwitch) update(m *mib, now time.Time) {
	const (
		ethernet = 6    // ifType
		up, down = 1, 2 // ifAdminStatus and ifOperStatus
		celsius  = 8    // entPhySensorType
		byName   = 7    // lldpRemChassisIdSubtype
	)
	m.describe(tourSwitch, "Simulated 24-port switch", "SIM-24-0417", "Server cupboard", now.Sub(s.booted))
	m.set(berInteger(int(switchLoad(now))), processorLoad)
	m.set(berString(switchSensor), entityEntry+".7.2")
	m.set(berInteger(celsius), sensorEntry+".1.2")
	m.set(berInteger(int(switchCelsius(now))), sensorEntry+".4.2")
	for n := 1; n <= switchPorts; n++ {
		m.set(berInteger(ethernet), ifEntry+".3.%d", n)
		m.set(berInteger(up), ifEntry+".7.%d", n)
		m.set(berInteger(down), ifEntry+".8.%d", n)
		m.set(berString(portName(n)), ifXEntry+".1.%d", n)
	}
	elapsed := now.Sub(s.counted).Seconds()
	s.counted = now
	for _, port := range cabledPorts() {
		n := port.number
		received, sent := port.rates(now)
		s.received[n] += received * elapsed
		s.sent[n] += sent * elapsed
		m.set(berInteger(up), ifEntry+".8.%d", n)
		m.set(berUnsigned(tagCounter32, 0), ifEntry+".14.%d", n) // errors
		m.set(berUnsigned(tagCounter64, uint64(s.received[n])), ifXEntry+".6.%d", n)
		m.set(berUnsigned(tagCounter64, uint64(s.sent[n])), ifXEntry+".10.%d", n)
		m.set(berUnsigned(tagGauge32, 1000), ifXEntry+".15.%d", n) // Mbit/s
		m.set(berString(port.description), ifXEntry+".18.%d", n)
		if port.neighbour != "" {
			m.set(berString(portName(n)), lldpLocalPort+".3.%d", n)
			m.set(berInteger(byName), lldpRemoteRow+".4.0.%d.1", n)
			m.set(berString(port.neighbour), lldpRemoteRow+".5.0.%d.1", n)
			m.set(berString("eth0"), lldpRemoteRow+".7.0.%d.1", n)
			m.set(berString(port.neighbour), lldpRemoteRow+".9.0.%d.1", n)
		}
	}
}

// switchSeries returns what a poll of the switch would have found at an earlier time.
func switchSeries(at time.Time) []*agentlessv1.Series {
	found := []*agentlessv1.Series{
		responseTime(tourSwitch, at),
		{Name: series.CPUUsed, Value: switchLoad(at) / 100},
		{Name: series.SensorCelsius, Labels: []string{"sensor", switchSensor}, Value: switchCelsius(at)},
	}
	for _, port := range cabledPorts() {
		labels := []string{"interface", portName(port.number)}
		received, sent := port.rates(at)
		found = append(found,
			&agentlessv1.Series{Name: series.InterfaceReceived, Labels: labels, Value: received},
			&agentlessv1.Series{Name: series.InterfaceSent, Labels: labels, Value: sent})
	}
	return found
}

// supply is a toner or the drum. Its level and its use in a week are in percent.
type supply struct {
	name               string
	kind               int // PrtMarkerSuppliesTypeTC
	level, usedPerWeek float64
}

func supplies() []supply {
	const toner, drum = 3, 9
	return []supply{
		{"Black toner", toner, 6, 21},
		{"Cyan toner", toner, 58, 6},
		{"Magenta toner", toner, 44, 7},
		{"Yellow toner", toner, 71, 5},
		{"Drum", drum, 83, 2},
	}
}

// simulatedPrinter is low on black toner.
type simulatedPrinter struct{ booted time.Time }

func (p simulatedPrinter) update(m *mib, now time.Time) {
	m.describe(tourPrinter, "Simulated colour laser printer", "SIM-CL-2290", "Reception", now.Sub(p.booted))
	m.set(berUnsigned(tagCounter32, 48_213), pagesPrinted)
	for i, s := range supplies() {
		m.set(berInteger(s.kind), suppliesEntry+".5.1.%d", i+1)
		m.set(berString(s.name), suppliesEntry+".6.1.%d", i+1)
		m.set(berInteger(100), suppliesEntry+".8.1.%d", i+1)
		m.set(berInteger(int(s.level)), suppliesEntry+".9.1.%d", i+1)
	}
}

// printerSeries returns what a poll of the printer would have found at an earlier time.
func printerSeries(at time.Time) []*agentlessv1.Series {
	weeksAgo := float64(time.Since(at)) / float64(backlogLength)
	found := []*agentlessv1.Series{responseTime(tourPrinter, at)}
	for _, s := range supplies() {
		level := math.Round(s.level + weeksAgo*s.usedPerWeek)
		found = append(found, &agentlessv1.Series{Name: series.SupplyRemaining, Labels: []string{"supply", s.name}, Value: level / 100})
	}
	return found
}
