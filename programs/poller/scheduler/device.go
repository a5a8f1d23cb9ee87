package scheduler

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"maps"
	"net/netip"
	"runtime/debug"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

// inventoryInterval is how often an inventory is reported even if it has not changed.
const inventoryInterval = 6 * time.Hour

// device is a source that has been opened for polling. For a source with a device set, it stands
// for the broker or account itself. Only one goroutine polls it at a time.
type device struct {
	id     string
	task   *agentlessv1.Task
	kind   kind.Kind
	source kind.Source
	prober kind.Prober
	// openErr says why prober is nil.
	openErr error
	log     *slog.Logger
	arp     *arpTable

	// address is the IP address that was last polled, and mac is the last known MAC address of that
	// IP address.
	address       netip.Addr
	mac           string
	lastInventory sentInventory
}

// sentInventory identifies the inventory that was last reported for a device.
type sentInventory struct {
	hash   [sha256.Size]byte
	sentAt time.Time
	losses uint64 // the value of the loss counter at that time; see dropIfUnchanged
}

// openDevice prepares a task's source for polling. After a failure it returns a device with openErr
// set.
func (s *Scheduler) openDevice(task *agentlessv1.Task, profiles []*agentlessv1.Profile) *device {
	d := &device{id: fleet.DeviceID(task.GetSource().GetId(), ""), task: task, log: s.log, arp: &s.arp}
	d.openErr = d.catchPanic(func() (err error) {
		i := slices.IndexFunc(s.kinds, func(k kind.Kind) bool { return k.GetName() == task.GetSource().GetKind() })
		if i < 0 {
			return fmt.Errorf("the poller does not know the kind %.40q; upgrade warren there", task.GetSource().GetKind())
		}
		d.kind = s.kinds[i]
		// The secret is missing although the kind requires one, or although the source was given
		// one.
		if len(task.GetSecret()) == 0 && (d.kind.GetNeedsSecret() || len(task.GetSource().GetSecret().GetId()) > 0) {
			return errors.New("the poller does not have the secret; give it again with warren sources set --secret-file")
		}

		if d.source, err = d.kind.Source(task, profiles); err == nil {
			d.prober, err = d.kind.Open(d.source)
		}
		return err
	})
	return d
}

// catchPanic runs call, which calls into a kind's code, and turns a panic into an error. The
// panic's value may hold anything, even the secret, so only the stack is logged.
func (d *device) catchPanic(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			d.log.Error("a kind of source panicked", "source", d.task.GetSource().GetName(), "stack", string(debug.Stack()))
			err = fmt.Errorf("%w: a fault in warren ended the attempt; the poller's log has the details", kind.ErrUnable)
		}
	}()
	return call()
}

// pollTimeout returns how long one poll may take. Unless the kind may overrun the interval, the
// timeout leaves a twelfth of the interval free: with an interval of a minute, a poll gets at most
// 55 s.
func (d *device) pollTimeout() time.Duration {
	configured, _ := time.ParseDuration(d.source.Option("timeout")) // source.Check has validated it
	timeout := cmp.Or(configured, d.kind.Timeout)
	interval := source.Interval(d.source.Source)
	if d.kind.MayOverrun {
		return timeout
	}
	return min(timeout, interval-interval/12)
}

// pollOnce polls the source and returns the result, including the findings. The result has the
// inventory only if the inventory is complete enough to be trusted.
func (d *device) pollOnce(ctx context.Context) *agentlessv1.Poll {
	p := &agentlessv1.Poll{Device: d.id, State: agentlessv1.PollState_POLL_STATE_UNKNOWN}
	if d.openErr != nil {
		p.Reason = d.safeText(d.openErr.Error())
		return p
	}

	ctx, cancel := context.WithTimeout(ctx, d.pollTimeout())
	defer cancel()
	r := kind.NewReading()
	start := time.Now()
	err := d.catchPanic(func() error { return d.prober.Poll(ctx, r) })
	duration := time.Since(start)

	if err != nil {
		p.Reason = d.safeText(err.Error())
	}
	p.Hosts = r.Hosts // even a sweep that was cut short has found some hosts
	// kind.ErrUnable means that the poller could not carry out the poll. That says nothing about
	// the device, so the state stays unknown.
	if errors.Is(err, kind.ErrUnable) {
		return p
	}

	d.updateAddress()
	if d.address.IsValid() {
		p.Address = d.address.String()
	}

	// The inventory of a failed poll is incomplete, so it is not reported, unless it holds the
	// certificate that made the poll fail.
	switch {
	// GetMany is true for a kind whose source is a broker or an account with a device set.
	case d.kind.GetMany():
		kept, refused := d.source.Devices.Count()
		r.Add(series.SourceDevices, float64(kept))
		r.Omitted["device"] += refused
	case err == nil || len(r.Inventory.GetCertificates()) > 0:
		p.Inventory = d.completeInventory(r.Inventory)
	case d.lastInventory.sentAt.IsZero():
		// Report at least the class. Controllers use this inventory only if they have no better
		// one.
		p.Inventory = &fleetv1.Inventory{Class: d.kind.Class}
	}

	p.Events = r.Events
	addSeries(p, r)
	addSample := func(name string, value float64) {
		p.Series = append(p.Series, &agentlessv1.Series{Name: name, Value: value})
	}

	// Add the state, and the series that says whether the source is up.
	upSeries := series.AgentlessUp
	if d.kind.GetMany() {
		upSeries = series.SourceUp
	}
	if err != nil {
		p.State = agentlessv1.PollState_POLL_STATE_OFFLINE
		addSample(upSeries, 0)
	} else {
		p.State = agentlessv1.PollState_POLL_STATE_ONLINE
		addSample(upSeries, 1)
		hasDuration := slices.ContainsFunc(p.Series, func(s *agentlessv1.Series) bool { return s.GetName() == series.ProbeSeconds })
		if !d.kind.GetMany() && !hasDuration {
			addSample(series.ProbeSeconds, duration.Seconds())
		}
	}

	for _, finding := range r.Findings {
		p.Findings = append(p.Findings, d.safeText(finding))
	}
	return p
}

// addSeries sets p's series to those of r that fit into a report. It also adds a series for each
// count of omitted items.
func addSeries(p *agentlessv1.Poll, r *kind.Reading) {
	// The series may fill what is left of a report, apart from a reserve of 64 KiB.
	p.Series = seriesThatFit(r, source.MaxReport-proto.Size(p)-64<<10)
	for _, itemKind := range slices.Sorted(maps.Keys(r.Omitted)) {
		if n := r.Omitted[itemKind]; n > 0 {
			p.Series = append(p.Series, &agentlessv1.Series{Name: series.Omitted, Labels: []string{"kind", itemKind}, Value: float64(n)})
			r.AddFinding("Over a limit and left out: %d of the kind %q.", n, itemKind)
		}
	}
}

// seriesThatFit returns as many series of r as fit into bytesLeft, without duplicates. It reuses
// the memory of r.Series, and records in r how many series it has dropped.
func seriesThatFit(r *kind.Reading, bytesLeft int) []*agentlessv1.Series {
	seed := maphash.MakeSeed()
	seen := make(map[uint64]bool, len(r.Series))
	duplicates := 0
	kept := slices.DeleteFunc(r.Series, func(s *agentlessv1.Series) bool {
		hash := maphash.String(seed, s.GetName())
		size := len(s.GetName()) + 20
		for labels := s.GetLabels(); len(labels) > 1; labels = labels[2:] {
			hash += maphash.Comparable(seed, [2]string(labels)) // a sum ignores the order of the labels
			size += len(labels[0]) + len(labels[1]) + 8
		}

		switch {
		case seen[hash]:
			duplicates++
		case size > bytesLeft:
			r.Omitted["series"]++
		default:
			seen[hash] = true
			bytesLeft -= size
			return false
		}
		return true
	})

	if duplicates > 0 {
		r.AddFinding("%d series had the name and labels of an earlier one, which counts.", duplicates)
	}
	return kept
}

// updateAddress records which IP address was polled. If that address has changed, it forgets the
// MAC address.
func (d *device) updateAddress() {
	_, address := d.source.Dialer.LastEndpoints()
	// A subnet has no single address.
	if d.source.Target.Subnet.IsValid() {
		return
	}

	if !address.IsValid() {
		address, _ = netip.ParseAddr(d.source.Target.Host)
	}
	if address != d.address {
		d.address = address
		d.mac = ""
	}
}

// completeInventory fills in the class and the network interface where the kind has left them out.
func (d *device) completeInventory(inventory *fleetv1.Inventory) *fleetv1.Inventory {
	inventory.Class = cmp.Or(inventory.GetClass(), d.kind.Class)
	if len(inventory.GetInterfaces()) == 0 && d.address.IsValid() {
		d.mac = cmp.Or(d.arp.lookupMAC(d.address), d.mac)
		inventory.Interfaces = []*fleetv1.NetworkInterface{{Mac: d.mac, Up: true, Addresses: []string{netip.PrefixFrom(d.address, d.address.BitLen()).String()}}}
	}
	return inventory
}

// dropIfUnchanged removes the inventory from p if the controllers have it already. Otherwise it
// records the inventory as sent. losses is a counter, such as Queue.Losses, that rises whenever an
// earlier inventory may have been lost.
func (s *sentInventory) dropIfUnchanged(p *agentlessv1.Poll, losses uint64) {
	if p.GetInventory() == nil {
		return
	}

	// An error can be ignored here, since Queue.Add reports a poll that cannot be encoded.
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(p.GetInventory())
	if hash := sha256.Sum256(encoded); hash != s.hash || losses != s.losses || time.Since(s.sentAt) >= inventoryInterval {
		s.hash = hash
		s.losses = losses
		s.sentAt = time.Now()
	} else {
		p.Inventory = nil
	}
}

// safeText removes the source's secret from s, and makes s safe to show.
func (d *device) safeText(s string) string { return kind.Text(kind.Redact(s, d.task.GetSecret())) }
