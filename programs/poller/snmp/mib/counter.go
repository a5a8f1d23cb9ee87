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

// maxByteRate is more bytes a second than any port carries.
const maxByteRate = 2e11

// counter is the last reading of one counter.
type counter struct {
	value uint64
	rate  float32
	known bool
}

// advance stores the next reading, which was taken seconds after the last. It returns the rate
// between the two, and false if that is in doubt. wide means that the counter has 64 bits.
//
// A 32-bit counter that has fallen has wrapped or has been cleared. It counts as a wrap only if the
// rate is then at most twice the previous rate, so a wrong guess makes no spike. Likewise a rate
// over the limit counts only when it comes twice, as on a link that is faster than it says.
func (c *counter) advance(v client.Value, seconds float64, wide bool, limit float64) (rate float64, ok bool) {
	before := *c
	value, known := v.Count()
	*c = counter{value: value, known: known}
	if !known || !before.known || seconds <= 0 {
		return 0, false
	}
	if value < before.value {
		rate = float64(value+1<<32-before.value) / seconds
		if wide || before.value > math.MaxUint32 || rate > 2*float64(before.rate) {
			return 0, false
		}
	} else {
		rate = float64(value-before.value) / seconds
	}
	c.rate = float32(rate)
	return rate, rate <= max(limit, 2*float64(before.rate))
}

// readCounters reads the counters of the ports, and adds their rates. Ports with 64-bit counters of
// octets have these in another table, so they are read as a group of their own.
func (p *Poll) readCounters(ctx context.Context, ports []*port) (firstErr error) {
	groups := map[bool][]*port{}
	for _, port := range ports {
		if port.described && port.state != "" {
			groups[port.wide] = append(groups[port.wide], port)
		}
	}
	for _, wide := range []bool{true, false} {
		octets := columns(ifEntry, 10, 16)
		if wide {
			octets = columns(ifXEntry, 6, 10)
		}
		now := p.now()
		err := p.readPorts(ctx, groups[wide], append(octets, columns(ifEntry, 11, 17, 14, 20, 13, 19)...), func(pt *port, v []client.Value) {
			p.addRates(pt, v, now)
		})
		firstErr = cmp.Or(firstErr, err)
		if errors.Is(err, client.ErrTimeout) {
			break
		}
	}
	return firstErr
}

// addRates advances a port's counters and adds their rates. values are in the order of
// countersPerPort.
func (p *Poll) addRates(pt *port, values []client.Value, now time.Time) {
	elapsed := now.Sub(pt.countedAt)
	limit := maxByteRate
	pt.countedAt = now
	if elapsed > 3*p.every+time.Minute { // counters may have wrapped several times
		elapsed = 0
	}
	if pt.physical && pt.speed > 0 {
		limit = float64(pt.speed) / 4 // twice the speed, since agents update their counters in steps
	}
	var rates [countersPerPort]float64
	var valid, present [countersPerPort]bool
	for i, v := range values {
		rates[i], valid[i] = pt.counters[i].advance(v, elapsed.Seconds(), pt.wide && i < 2, limit)
		present[i] = pt.counters[i].known
	}
	label := []string{"interface", pt.name}
	for i, metric := range []string{series.InterfaceReceived, series.InterfaceSent} {
		if valid[i] {
			p.reading.Add(metric, rates[i], label...)
		}
	}
	for i, metric := range []string{series.InterfacePackets, series.InterfaceErrors, series.InterfaceDiscards} {
		in := 2*i + 2
		out := in + 1
		// The sum of both directions counts only if each counter that is present has a valid rate.
		allAreValid := valid[in] == present[in] && valid[out] == present[out]
		if allAreValid && (present[in] || present[out]) {
			p.reading.Add(metric, rates[in]+rates[out], label...)
		}
	}
}
