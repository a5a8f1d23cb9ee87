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
	// waitsUnknown tells that the system counts neither I/O wait nor steal time.
	waitsUnknown bool
}

// readCounters leaves empty what cannot be read.
func readCounters(ctx context.Context) counters {
	c := counters{at: time.Now(), disks: diskCounters(ctx), interfaces: interfaceCounters(ctx)}
	c.readCores(ctx)
	return c
}

// activity is what happened between two readings of the counters.
type activity struct {
	used, iowait, steal float64   // of all cores
	cores               []float64 // empty where the three above are unknown
	disks               []*fleetv1.LiveDisk
	interfaces          []*fleetv1.LiveInterface
	networkErrors       float64
	waitsUnknown        bool
}

// since compares the cores, disks and interfaces that both readings have.
func (c counters) since(old counters) activity {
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
				Name:      text(name),
				ReadRate:  math.Round(rate(d.ReadBytes, before.ReadBytes)),
				WriteRate: math.Round(rate(d.WriteBytes, before.WriteBytes)),
				Busy:      ratio(rate(d.IoTime, before.IoTime), 1000), // milliseconds a second
			})
		}
	}
	for _, n := range c.interfaces {
		if i := slices.IndexFunc(old.interfaces, func(o net.IOCountersStat) bool { return o.Name == n.Name }); i >= 0 {
			before := old.interfaces[i]
			a.interfaces = append(a.interfaces, &fleetv1.LiveInterface{
				Name:        text(n.Name),
				ReceiveRate: math.Round(rate(n.BytesRecv, before.BytesRecv)),
				SendRate:    math.Round(rate(n.BytesSent, before.BytesSent)),
			})
			a.networkErrors += rate(n.Errin+n.Errout, before.Errin+before.Errout)
		}
	}
	return a
}

func (a *activity) compareCores(now, old []cpu.TimesStat) {
	// The time of guests is part of User and Nice already.
	working := func(t cpu.TimesStat) float64 { return t.User + t.Nice + t.System + t.Irq + t.Softirq }
	var used, iowait, steal, total float64
	for _, t := range now {
		i := slices.IndexFunc(old, func(o cpu.TimesStat) bool { return o.CPU == t.CPU })
		if i < 0 {
			continue
		}
		worked := working(t) - working(old[i])
		waited := t.Iowait - old[i].Iowait
		stolen := t.Steal - old[i].Steal
		passed := worked + waited + stolen + t.Idle - old[i].Idle
		a.cores = append(a.cores, ratio(worked, passed))
		used += worked
		iowait += waited
		steal += stolen
		total += passed
	}
	a.used = ratio(used, total)
	a.iowait = ratio(iowait, total)
	a.steal = ratio(steal, total)
}

// ratio is part of whole, from 0 to 1.
func ratio(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return round(min(max(part/whole, 0), 1))
}

// round keeps four decimals: more are noise, and take three times the bytes.
func round(v float64) float64 { return math.Round(v*10_000) / 10_000 }
