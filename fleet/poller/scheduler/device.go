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
	"warren/fleet/poller/kind"
	"warren/fleet/series"
	"warren/fleet/source"
)

// inventoryEvery is how often an inventory is reported although it has not changed.
const inventoryEvery = 6 * time.Hour

// device is a source that has been opened. One goroutine uses it at a time.
type device struct {
	id     string
	task   *agentlessv1.Task
	kind   kind.Kind
	source kind.Source
	prober kind.Prober
	// broken says why there is no prober.
	broken error
	log    *slog.Logger
	arp    *arpTable

	// address was polled last, and mac is the last that was known for it.
	address netip.Addr
	mac     string
	sent    sentInventory
}

// sentInventory describes the inventory of a device that was reported last.
type sentInventory struct {
	sum    [sha256.Size]byte
	at     time.Time
	losses uint64
}

func (s *Scheduler) open(task *agentlessv1.Task, profiles []*agentlessv1.Profile) *device {
	d := &device{id: fleet.DeviceID(task.GetSource().GetId(), ""), task: task, log: s.log, arp: &s.arp}
	d.broken = d.guard(func() (err error) {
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

// guard turns a panic into an error. The panic's value may hold anything, so only the stack is logged.
func (d *device) guard(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			d.log.Error("a kind of source panicked", "source", d.task.GetSource().GetName(), "stack", string(debug.Stack()))
			err = fmt.Errorf("%w: a fault in warren ended the attempt; the poller's log has the details", kind.ErrUnable)
		}
	}()
	return call()
}

// timeout leaves a twelfth of the interval free, which gives a poll 55 s of a minute.
func (d *device) timeout() time.Duration {
	chosen, _ := time.ParseDuration(d.source.Option("timeout")) // source.Check has seen it
	limit, every := cmp.Or(chosen, d.kind.Timeout), source.Every(d.source.Source)
	if d.kind.Overruns {
		return limit
	}
	return min(limit, every-every/12)
}

// poll polls once. The result has the findings, and the inventory where there is one to believe.
func (d *device) poll(ctx context.Context) *agentlessv1.Poll {
	p := &agentlessv1.Poll{Device: d.id, State: agentlessv1.PollState_POLL_STATE_UNKNOWN}
	if d.broken != nil {
		p.Reason = d.text(d.broken.Error())
		return p
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout())
	defer cancel()
	r, began := kind.NewReading(), time.Now()
	err := d.guard(func() error { return d.prober.Poll(ctx, r) })
	took := time.Since(began)
	if err != nil {
		p.Reason = d.text(err.Error())
	}
	p.Hosts = r.Hosts // a sweep that is cut short has found some
	if errors.Is(err, kind.ErrUnable) {
		return p
	}
	d.locate()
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
		p.Inventory = d.complete(r.Inventory)
	case d.sent.at.IsZero(): // which controllers take only where they have nothing better
		p.Inventory = &fleetv1.Inventory{Class: d.kind.Class}
	}
	p.Events = r.Events
	addSeries(p, r)
	add := func(name string, value float64) {
		p.Series = append(p.Series, &agentlessv1.Series{Name: name, Value: value})
	}
	up := series.AgentlessUp
	if d.kind.GetMany() {
		up = series.SourceUp
	}
	if err != nil {
		p.State = agentlessv1.PollState_POLL_STATE_OFFLINE
		add(up, 0)
	} else {
		p.State = agentlessv1.PollState_POLL_STATE_ONLINE
		add(up, 1)
		if !d.kind.GetMany() && !slices.ContainsFunc(p.Series, func(s *agentlessv1.Series) bool { return s.GetName() == series.ProbeSeconds }) {
			add(series.ProbeSeconds, took.Seconds())
		}
	}
	for _, finding := range r.Findings {
		p.Findings = append(p.Findings, d.text(finding))
	}
	return p
}

// addSeries gives p the series of r that fit into a report, and says what is left out.
func addSeries(p *agentlessv1.Poll, r *kind.Reading) {
	p.Series = fit(r, source.MaxReport-proto.Size(p)-64<<10)
	for _, what := range slices.Sorted(maps.Keys(r.Omitted)) {
		if n := r.Omitted[what]; n > 0 {
			p.Series = append(p.Series, &agentlessv1.Series{Name: series.Omitted, Labels: []string{"kind", what}, Value: float64(n)})
			r.Found("Over a limit and left out: %d of the kind %q.", n, what)
		}
	}
}

// fit gives the series of r without duplicates, as many as fit into room bytes.
func fit(r *kind.Reading, room int) []*agentlessv1.Series {
	seed := maphash.MakeSeed()
	seen := make(map[uint64]bool, len(r.Series))
	duplicates := 0
	kept := slices.DeleteFunc(r.Series, func(s *agentlessv1.Series) bool {
		sum, size := maphash.String(seed, s.GetName()), len(s.GetName())+20
		for labels := s.GetLabels(); len(labels) > 1; labels = labels[2:] {
			sum += maphash.Comparable(seed, [2]string(labels)) // in any order
			size += len(labels[0]) + len(labels[1]) + 8
		}
		switch {
		case seen[sum]:
			duplicates++
		case size > room:
			r.Omitted["series"]++
		default:
			seen[sum] = true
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

// locate notes which address was polled.
func (d *device) locate() {
	_, address := d.source.Dialer.Last()
	if d.source.Target.Subnet.IsValid() {
		return
	}
	if !address.IsValid() {
		address, _ = netip.ParseAddr(d.source.Target.Host)
	}
	if address != d.address {
		d.address, d.mac = address, ""
	}
}

// complete adds to an inventory what a kind need not know.
func (d *device) complete(inventory *fleetv1.Inventory) *fleetv1.Inventory {
	inventory.Class = cmp.Or(inventory.GetClass(), d.kind.Class)
	if len(inventory.GetInterfaces()) == 0 && d.address.IsValid() {
		d.mac = cmp.Or(d.arp.lookup(d.address), d.mac)
		inventory.Interfaces = []*fleetv1.NetworkInterface{{Mac: d.mac, Up: true, Addresses: []string{netip.PrefixFrom(d.address, d.address.BitLen()).String()}}}
	}
	return inventory
}

// keepIfNews takes the inventory out of p where the controllers have it already.
// losses is that of the queue.
func (s *sentInventory) keepIfNews(p *agentlessv1.Poll, losses uint64) {
	if p.GetInventory() == nil {
		return
	}
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(p.GetInventory()) // the queue reports a failure
	if sum := sha256.Sum256(encoded); sum != s.sum || losses != s.losses || time.Since(s.at) >= inventoryEvery {
		s.sum = sum
		s.losses = losses
		s.at = time.Now()
	} else {
		p.Inventory = nil
	}
}

// text is s as it may be shown.
func (d *device) text(s string) string { return kind.Text(kind.Redact(s, d.task.GetSecret())) }
