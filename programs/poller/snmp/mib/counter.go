package mib

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"warren/fleet/series"
	"warren/programs/poller/snmp/client"
)

// countersPerPort is how many counters a port has: octets, packets, errors and discards, each in
// and out.
const countersPerPort = 8

// maxByteRate is a rate, in bytes per second, that is higher than any port can carry.
const maxByteRate = 2e11

// counter is the last reading of one counter.
type counter struct {
	value uint64
	// rate is the increase per second since the reading before.
	rate float32
	// known is false if the agent gave no value.
	known bool
}

// advance stores a new reading, which was taken the given number of seconds after the previous one.
// It returns the rate per second between the two readings. ok is false if that rate is unknown or
// doubtful.
//
// A 32-bit counter that has decreased has either wrapped or been cleared. It counts as wrapped only
// if the resulting rate is at most twice the previous rate, so that a wrong guess causes no spike.
// Likewise, a rate above maxRate counts only if the previous rate was at least half as high, as on
// a link that is faster than its reported speed.
func (c *counter) advance(v client.Value, seconds float64, is64Bit bool, maxRate float64) (rate float64, ok bool) {
	previous := *c
	value, known := v.Count()
	*c = counter{value: value, known: known}
	if !known || !previous.known || seconds <= 0 {
		return 0, false
	}

	if value < previous.value {
		rate = float64(value+1<<32-previous.value) / seconds
		if is64Bit || previous.value > math.MaxUint32 || rate > 2*float64(previous.rate) {
			return 0, false
		}
	} else {
		rate = float64(value-previous.value) / seconds
	}

	c.rate = float32(rate)
	return rate, rate <= max(maxRate, 2*float64(previous.rate))
}

// readCounters reads the counters of the ports, and adds their rates to the reading. The 64-bit
// octet counters are in a different table from the 32-bit ones, so the ports are read in two
// groups.
func (p *Poll) readCounters(ctx context.Context, ports []*port) (firstErr error) {
	portsBy64Bit := map[bool][]*port{}
	for _, port := range ports {
		if port.described && port.state != "" {
			portsBy64Bit[port.has64BitCounters] = append(portsBy64Bit[port.has64BitCounters], port)
		}
	}

	for _, is64Bit := range []bool{true, false} {
		// The numbers are columns of IF-MIB's tables. In ifEntry, 10 and 16 are ifInOctets and
		// ifOutOctets. In ifXEntry, 6 and 10 are their 64-bit forms, ifHCInOctets and
		// ifHCOutOctets.
		octetColumns := columnOIDs(ifEntry, 10, 16)
		if is64Bit {
			octetColumns = columnOIDs(ifXEntry, 6, 10)
		}

		// The other counters always come from ifEntry, each as a pair of in and out: unicast
		// packets (11, 17), errors (14, 20) and discards (13, 19). addRates expects this order.
		now := p.now()
		err := p.readPorts(ctx, portsBy64Bit[is64Bit], append(octetColumns, columnOIDs(ifEntry, 11, 17, 14, 20, 13, 19)...), func(pt *port, v []client.Value) {
			p.addRates(pt, v, now)
		})
		firstErr = cmp.Or(firstErr, err)
		if errors.Is(err, client.ErrTimeout) {
			break
		}
	}
	return firstErr
}

// addRates advances a port's counters and adds their rates to the reading. values holds the
// counters of octets, packets, errors and discards, in that order, each as a pair of in and out.
func (p *Poll) addRates(pt *port, values []client.Value, now time.Time) {
	elapsed := now.Sub(pt.countedAt)
	maxRate := maxByteRate
	pt.countedAt = now
	if elapsed > 3*p.interval+time.Minute { // counters may have wrapped several times
		elapsed = 0
	}
	if pt.physical && pt.speed > 0 {
		// Allow twice the port's speed, since agents update their counters in steps. The speed is
		// in bits per second and maxRate is in bytes per second, so this is 2 * speed / 8.
		maxRate = float64(pt.speed) / 4
	}

	var rates [countersPerPort]float64
	var valid, present [countersPerPort]bool
	for i, v := range values {
		rates[i], valid[i] = pt.counters[i].advance(v, elapsed.Seconds(), pt.has64BitCounters && i < 2, maxRate)
		present[i] = pt.counters[i].known
	}

	label := []string{"interface", pt.name}
	for i, metric := range []string{series.InterfaceReceived, series.InterfaceSent} {
		if valid[i] {
			p.reading.Add(metric, rates[i], label...)
		}
	}

	// Indexes 0 and 1 were the octets. Packets are at 2 and 3, errors at 4 and 5, and discards at 6
	// and 7, each with the received count first.
	for i, metric := range []string{series.InterfacePackets, series.InterfaceErrors, series.InterfaceDiscards} {
		received := 2*i + 2
		sent := received + 1
		// Each metric is the sum of both directions. A counter that the agent does not provide is
		// neither present nor valid, so it passes this test and adds 0. A counter that is present
		// but has no valid rate fails the test, and the metric is left out of this poll.
		allAreValid := valid[received] == present[received] && valid[sent] == present[sent]
		if allAreValid && (present[received] || present[sent]) {
			p.reading.Add(metric, rates[received]+rates[sent], label...)
		}
	}
}
