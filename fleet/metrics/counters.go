package metrics

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/net"

	fleetv1 "warren/api/warren/fleet/v1"
)

// counters are the system's running totals at one moment.
type counters struct {
	at         time.Time
	cores      []cpu.TimesStat
	disks      map[string]disk.IOCountersStat
	interfaces []net.IOCountersStat
	// waitsUnknown is true if the system counts neither I/O wait nor steal time.
	waitsUnknown bool
}

// readCounters reads the system's counters. Counters that cannot be read are left empty.
func readCounters(ctx context.Context) counters {
	c := counters{at: time.Now(), disks: diskCounters(ctx), interfaces: interfaceCounters(ctx)}
	c.readCores(ctx)
	return c
}

// activity is the use of processors, disks and network between two readings of the counters.
type activity struct {
	used, iowait, steal float64   // shares of the time of all cores, from 0 to 1
	cores               []float64 // the used share of each core; empty if CPU use is unknown
	disks               []*fleetv1.LiveDisk
	interfaces          []*fleetv1.LiveInterface
	// networkErrors is in errors per second.
	networkErrors float64
	waitsUnknown  bool
}

// activitySince returns the activity between old and c. It covers only the cores, disks and
// interfaces that are in both readings.
func (c counters) activitySince(old counters) activity {
	a := activity{waitsUnknown: c.waitsUnknown}
	seconds := c.at.Sub(old.at).Seconds()
	if seconds <= 0 {
		return a
	}

	rate := func(now, before uint64) float64 {
		if now < before { // the counter was reset
			return 0
		}
		return float64(now-before) / seconds
	}

	a.compareCores(c.cores, old.cores)
	for _, name := range slices.Sorted(maps.Keys(c.disks)) {
		if before, ok := old.disks[name]; ok {
			d := c.disks[name]
			a.disks = append(a.disks, &fleetv1.LiveDisk{
				Name:      validUTF8(name),
				ReadRate:  math.Round(rate(d.ReadBytes, before.ReadBytes)),
				WriteRate: math.Round(rate(d.WriteBytes, before.WriteBytes)),
				Busy:      ratio(rate(d.IoTime, before.IoTime), 1000), // IoTime counts milliseconds
			})
		}
	}

	for _, nic := range c.interfaces {
		if i := slices.IndexFunc(old.interfaces, func(o net.IOCountersStat) bool { return o.Name == nic.Name }); i >= 0 {
			before := old.interfaces[i]
			a.interfaces = append(a.interfaces, &fleetv1.LiveInterface{
				Name:        validUTF8(nic.Name),
				ReceiveRate: math.Round(rate(nic.BytesRecv, before.BytesRecv)),
				SendRate:    math.Round(rate(nic.BytesSent, before.BytesSent)),
			})
			a.networkErrors += rate(nic.Errin+nic.Errout, before.Errin+before.Errout)
		}
	}
	return a
}

// compareCores sets the CPU fields of a from two readings of the cores' times.
func (a *activity) compareCores(now, old []cpu.TimesStat) {
	// The time of virtual machines is already part of User and Nice.
	busyTime := func(t cpu.TimesStat) float64 { return t.User + t.Nice + t.System + t.Irq + t.Softirq }
	var used, iowait, steal, total float64

	for _, t := range now {
		i := slices.IndexFunc(old, func(o cpu.TimesStat) bool { return o.CPU == t.CPU })
		if i < 0 {
			continue
		}
		worked := busyTime(t) - busyTime(old[i])
		waited := t.Iowait - old[i].Iowait
		stolen := t.Steal - old[i].Steal
		elapsed := worked + waited + stolen + t.Idle - old[i].Idle
		a.cores = append(a.cores, ratio(worked, elapsed))
		used += worked
		iowait += waited
		steal += stolen
		total += elapsed
	}

	a.used = ratio(used, total)
	a.iowait = ratio(iowait, total)
	a.steal = ratio(steal, total)
}

// ratio returns part/whole, rounded and limited to the range from 0 to 1.
func ratio(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return roundValue(min(max(part/whole, 0), 1))
}

// roundValue rounds v to four decimals. Further decimals are noise, and would triple the encoded
// size.
func roundValue(v float64) float64 { return math.Round(v*10_000) / 10_000 }
