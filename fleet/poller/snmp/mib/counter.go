package mib

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"warren/fleet/poller/snmp/client"
	"warren/fleet/series"
)

// counters is how many a port has: octets, packets, errors and discards, each in and out.
const counters = 8

// fastest is more bytes a second than any port carries.
const fastest = 2e11

// counter is the last reading of one counter.
type counter struct {
	value uint64
	rate  float32
	known bool
}

// advance takes the next reading, and gives the rate since the last unless there is a doubt.
//
// A 32-bit counter that has fallen has wrapped or has been cleared. It counts as a wrap only if
// the rate is then at most twice the one before, so a wrong guess makes no spike. Likewise a rate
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

func (p *Poll) readCounters(ctx context.Context, ports []*port) (broken error) {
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
		broken = cmp.Or(broken, err)
		if errors.Is(err, client.ErrTimeout) {
			break
		}
	}
	return broken
}

func (p *Poll) addRates(pt *port, values []client.Value, now time.Time) {
	elapsed, limit := now.Sub(pt.counted), fastest
	pt.counted = now
	if elapsed > 3*p.every+time.Minute { // counters may have wrapped several times
		elapsed = 0
	}
	if pt.physical && pt.speed > 0 {
		limit = float64(pt.speed) / 4 // twice the speed, since agents update their counters in steps
	}
	var rates [counters]float64
	var good, has [counters]bool
	for i, v := range values {
		rates[i], good[i] = pt.counters[i].advance(v, elapsed.Seconds(), pt.wide && i < 2, limit)
		has[i] = pt.counters[i].known
	}
	label := []string{"interface", pt.name}
	for i, metric := range []string{series.InterfaceReceived, series.InterfaceSent} {
		if good[i] {
			p.reading.Add(metric, rates[i], label...)
		}
	}
	for i, metric := range []string{series.InterfacePackets, series.InterfaceErrors, series.InterfaceDiscards} {
		if in, out := 2*i+2, 2*i+3; good[in] == has[in] && good[out] == has[out] && (has[in] || has[out]) {
			p.reading.Add(metric, rates[in]+rates[out], label...)
		}
	}
}
