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

// inventoryEvery is how often an inventory is reported although it has not changed.
const inventoryEvery = 6 * time.Hour

// device is a source that has been opened. For a device set, it is the broker or account itself.
// One goroutine polls it at a time.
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

	// address is the IP address that was polled last, and mac is the last MAC address known for it.
	address       netip.Addr
	mac           string
	lastInventory sentInventory
}

// sentInventory identifies the inventory that was last reported for a device.
type sentInventory struct {
	sum    [sha256.Size]byte
	at     time.Time
	losses uint64 // the count of possible losses when it was reported
}

// open prepares a task for polling. After a failure it returns a device with openErr set.
func (s *Scheduler) open(task *agentlessv1.Task, profiles []*agentlessv1.Profile) *device {
	d := &device{id: fleet.DeviceID(task.GetSource().GetId(), ""), task: task, log: s.log, arp: &s.arp}
	d.openErr = d.catchPanic(func() (err error) {
		i := slices.IndexFunc(s.kinds, func(k kind.Kind) bool { return k.GetName() == task.GetSource().GetKind() })
		if i < 0 {
			return fmt.Errorf("the poller does not know the kind %.40q; upgrade warren there", task.GetSource().GetKind())
		}
		d.kind = s.kinds[i]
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

// catchPanic calls into a kind, and turns a panic into an error. The panic's value may hold
// anything, even the secret, so only the stack is logged.
func (d *device) catchPanic(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			d.log.Error("a kind of source panicked", "source", d.task.GetSource().GetName(), "stack", string(debug.Stack()))
			err = fmt.Errorf("%w: a fault in warren ended the attempt; the poller's log has the details", kind.ErrUnable)
		}
	}()
	return call()
}

// timeout returns how long one poll may take. Unless the kind overruns, it leaves a twelfth of the
// interval free, which gives a poll 55 s of a minute.
func (d *device) timeout() time.Duration {
	chosen, _ := time.ParseDuration(d.source.Option("timeout")) // source.Check has validated it
	limit := cmp.Or(chosen, d.kind.Timeout)
	every := source.Every(d.source.Source)
	if d.kind.Overruns {
		return limit
	}
	return min(limit, every-every/12)
}

// poll polls the source once. The result includes the findings, and the inventory if that is
// complete enough to be believed.
func (d *device) poll(ctx context.Context) *agentlessv1.Poll {
	p := &agentlessv1.Poll{Device: d.id, State: agentlessv1.PollState_POLL_STATE_UNKNOWN}
	if d.openErr != nil {
		p.Reason = d.safeText(d.openErr.Error())
		return p
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout())
	defer cancel()
	r := kind.NewReading()
	began := time.Now()
	err := d.catchPanic(func() error { return d.prober.Poll(ctx, r) })
	took := time.Since(began)
	if err != nil {
		p.Reason = d.safeText(err.Error())
	}
	p.Hosts = r.Hosts // even a sweep that was cut short has found some
	if errors.Is(err, kind.ErrUnable) {
		return p
	}
	d.updateAddress()
	if d.address.IsValid() {
		p.Address = d.address.String()
	}
	// What a failed poll has read is incomplete, except for the certificate that made it fail.
	switch {
	case d.kind.GetMany():
		kept, refused := d.source.Devices.Count()
		r.Add(series.SourceDevices, float64(kept))
		r.Omitted["device"] += refused
	case err == nil || len(r.Inventory.GetCertificates()) > 0:
		p.Inventory = d.completeInventory(r.Inventory)
	case d.lastInventory.at.IsZero(): // controllers use this only if they have no better inventory
		p.Inventory = &fleetv1.Inventory{Class: d.kind.Class}
	}
	p.Events = r.Events
	addSeries(p, r)
	add := func(name string, value float64) {
		p.Series = append(p.Series, &agentlessv1.Series{Name: name, Value: value})
	}
	upSeries := series.AgentlessUp
	if d.kind.GetMany() {
		upSeries = series.SourceUp
	}
	if err != nil {
		p.State = agentlessv1.PollState_POLL_STATE_OFFLINE
		add(upSeries, 0)
	} else {
		p.State = agentlessv1.PollState_POLL_STATE_ONLINE
		add(upSeries, 1)
		hasDuration := slices.ContainsFunc(p.Series, func(s *agentlessv1.Series) bool { return s.GetName() == series.ProbeSeconds })
		if !d.kind.GetMany() && !hasDuration {
			add(series.ProbeSeconds, took.Seconds())
		}
	}
	for _, finding := range r.Findings {
		p.Findings = append(p.Findings, d.safeText(finding))
	}
	return p
}

// addSeries gives p the series of r that fit into a report, and adds counts of what was left out.
func addSeries(p *agentlessv1.Poll, r *kind.Reading) {
	p.Series = seriesThatFit(r, source.MaxReport-proto.Size(p)-64<<10)
	for _, what := range slices.Sorted(maps.Keys(r.Omitted)) {
		if n := r.Omitted[what]; n > 0 {
			p.Series = append(p.Series, &agentlessv1.Series{Name: series.Omitted, Labels: []string{"kind", what}, Value: float64(n)})
			r.Found("Over a limit and left out: %d of the kind %q.", n, what)
		}
	}
}

// seriesThatFit returns as many series of r as fit into room bytes, without duplicates. It reuses
// the memory of r.Series, and records in r what it has dropped.
func seriesThatFit(r *kind.Reading, room int) []*agentlessv1.Series {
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
		case size > room:
			r.Omitted["series"]++
		default:
			seen[hash] = true
			room -= size
			return false
		}
		return true
	})
	if duplicates > 0 {
		r.Found("%d series had the name and labels of an earlier one, which counts.", duplicates)
	}
	return kept
}

// updateAddress records which address was polled, and forgets the MAC address if that has changed.
func (d *device) updateAddress() {
	_, address := d.source.Dialer.LastEnds()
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
		d.mac = cmp.Or(d.arp.lookup(d.address), d.mac)
		inventory.Interfaces = []*fleetv1.NetworkInterface{{Mac: d.mac, Up: true, Addresses: []string{netip.PrefixFrom(d.address, d.address.BitLen()).String()}}}
	}
	return inventory
}

// dropIfUnchanged takes the inventory out of p if the controllers have it already, and otherwise
// records it as sent. losses is a counter that rises whenever an earlier inventory may have been
// lost, such as Queue.Losses.
func (s *sentInventory) dropIfUnchanged(p *agentlessv1.Poll, losses uint64) {
	if p.GetInventory() == nil {
		return
	}
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(p.GetInventory()) // Queue.Add reports a poll that cannot be encoded
	if sum := sha256.Sum256(encoded); sum != s.sum || losses != s.losses || time.Since(s.at) >= inventoryEvery {
		s.sum = sum
		s.losses = losses
		s.at = time.Now()
	} else {
		p.Inventory = nil
	}
}

// safeText returns s without the source's secret, and safe to show.
func (d *device) safeText(s string) string { return kind.Text(kind.Redact(s, d.task.GetSecret())) }
