package cloud

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/fleet/poller/kind"
	"warren/fleet/series"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
)

const (
	// Timeout bounds a poll. The Client gives up sooner on a server that is silent.
	Timeout = 2 * time.Minute
	// An instance that has vanished is kept for keepOne, and for keepAll while none is listed.
	keepOne, keepAll = time.Hour, 24 * time.Hour
	// Polls that are throttled leave the last list in force for throttledFor, and for one poll at least.
	throttledFor = 3 * time.Minute
	// maxEvents bounds those of one instance that wait to be reported.
	maxEvents = 300
	// A state that should pass is a fault after passingFor. A provider may take unknownFor to learn a state.
	passingFor, unknownFor = 30 * time.Minute, 20 * time.Second
)

// Values are those of one instance's series, by metric.
type Values map[string]float64

// Provider is the API of a cloud or a hypervisor. One goroutine at a time calls List and then
// Measure, while others call Machine. A part that cannot be read is noted in r.
type Provider interface {
	// List gives all instances, or an error.
	List(ctx context.Context, r *kind.Reading) ([]Instance, error)
	// Measure gives the values of instances that run, by key.
	Measure(ctx context.Context, r *kind.Reading, running []Instance) map[string]Values
	// Machine reads one instance afresh.
	Machine(ctx context.Context, ref string) (Machine, error)
	// Release ends logins and connections. Nothing else runs meanwhile.
	Release(ctx context.Context)
}

// Account is the kind.Many of a Provider.
type Account struct {
	provider Provider
	devices  *kind.Devices
	// orders has a value for each order that is under way.
	orders chan struct{}
	// gate guards users, and is held while the provider is released.
	gate  chan struct{}
	users int
	// listed is when the last poll had a list, and throttled whether one was throttled since.
	listed    time.Time
	throttled bool
	// problems are the source's at the last list.
	problems []*agentlessv1.Series

	mu      sync.Mutex
	entries map[string]*entry
	// keyByRef has the keys of the last list, where machines are copyable.
	keyByRef map[string]string
}

// entry is what is known of one instance.
type entry struct {
	// ref is empty until this poller has seen the instance.
	ref, name, fault string
	// These are as in Instance. passingSince is when passing last changed.
	fingerprint, warning, whyUnknown, passing string
	passingSince                              time.Time
	inventory                                 *fleetv1.Inventory
	values                                    Values
	events                                    []*fleetv1.Event
	// missing is since when the provider has not listed it, and until when it is kept then.
	missing, until time.Time
	// hasHistory tells that it was recalled or has changed, so that what controllers know is no news.
	hasHistory bool
	// informed tells that it was recalled or has had an order, so that a recall may be out of date.
	informed    bool
	resize      progress
	resizeSince time.Time
}

// New makes the prober of a source.
func New(s kind.Source, p Provider) *Account {
	return &Account{provider: p, devices: s.Devices, orders: make(chan struct{}, maxOrders), gate: make(chan struct{}, 1), entries: map[string]*entry{}}
}

// use keeps the provider's logins and connections until done is called.
func (a *Account) use(ctx context.Context) (done func()) {
	a.gate <- struct{}{}
	a.users++
	<-a.gate
	return func() {
		a.gate <- struct{}{}
		defer func() { <-a.gate }()
		if a.users--; a.users == 0 {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), Overtime)
			defer cancel()
			a.provider.Release(ctx)
		}
	}
}

// Poll lists the instances, and then measures those that run.
func (a *Account) Poll(ctx context.Context, r *kind.Reading) error {
	defer a.use(ctx)()
	list, err := a.provider.List(ctx, r)
	if IsThrottled(err) && !a.listed.IsZero() && (!a.throttled || time.Since(a.listed) < throttledFor) {
		a.throttled = true
		r.Unread("machines", err)
		for _, s := range a.problems {
			r.Series = append(r.Series, proto.CloneOf(s))
		}
		return nil
	}
	if err != nil {
		return err
	}
	running, missing := a.update(list, !a.listed.IsZero(), r)
	a.listed, a.throttled = time.Now(), false
	a.problems = nil
	for _, s := range r.Series {
		if s.GetName() == series.DeviceProblem {
			a.problems = append(a.problems, proto.CloneOf(s))
		}
	}
	switch {
	case len(list) > 0:
		r.Found("Machines: %d. Running: %d. No longer listed: %d.", len(list), len(running), missing)
	case missing > 0:
		r.Unread("machines", fmt.Errorf("the provider lists no machine, where it had %d; check the permissions of the credentials", missing))
		fallthrough
	default:
		r.Found("No machine is listed. If there should be some, check the target and the permissions of the credentials.")
	}
	values := a.provider.Measure(ctx, r, running)
	for _, unread := range r.Inventory.GetUnread() {
		r.Found("Not read (%s): %s.", unread.GetSection(), unread.GetReason())
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, i := range running {
		if e := a.entries[i.Key]; e != nil && !maps.Equal(e.values, values[i.Key]) {
			e.values = values[i.Key]
			a.devices.Changed(i.Key, kind.Values)
		}
	}
	return nil
}

// update takes in a list. It gives those that run, and the number of those that are missing.
func (a *Account) update(list []Instance, later bool, r *kind.Reading) (running []Instance, missing int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.settleKeys(list)
	seen := make(map[string]bool, len(list))
	for _, i := range list {
		e := a.entries[i.Key]
		if seen[i.Key] || e == nil && (i.State == Terminated || !a.devices.Changed(i.Key, kind.Urgent)) {
			continue
		}
		seen[i.Key] = true
		if e == nil {
			e = &entry{}
			a.entries[i.Key] = e
			if later {
				e.note(&fleetv1.Event{Kind: "vm.added", Summary: "virtual machine appeared"})
			}
		}
		if e.take(i) {
			a.devices.Changed(i.Key, kind.Urgent)
		}
		if i.State == Running {
			running = append(running, i)
		}
		// The problem is the source's, since a device that is unknown has no series and no alerts.
		if e.passing == Unknown && time.Since(e.passingSince) >= unknownFor {
			r.Problem(kind.Warning, "the provider does not know the state of "+e.name)
		}
	}
	keep := keepOne
	if len(list) == 0 {
		keep = keepAll
	}
	for key, e := range a.entries {
		switch {
		case seen[key]:
		case e.inventory.GetVm().GetState() == Terminated, !e.missing.IsZero() && time.Since(e.missing) >= keep:
			delete(a.entries, key)
			a.devices.Remove(key)
		default:
			missing++
			if e.missing.IsZero() {
				e.vanish()
				a.devices.Changed(key, kind.Urgent)
			}
			e.until = e.missing.Add(keep)
		}
	}
	return running, missing
}

// take notes what the provider says now, and tells whether that is news.
func (e *entry) take(i Instance) bool {
	now, before := i.inventory(), e.inventory
	if i.Tags == nil {
		now.Vm.Tags = before.GetVm().GetTags()
	}
	if i.State != Running {
		e.values = nil
	}
	if passing := i.passing(); passing != e.passing {
		e.passing = passing
		e.passingSince = time.Now()
	}
	if i.Fault == "" && e.passing != "" && e.passing != Unknown && time.Since(e.passingSince) > passingFor {
		i.Fault = fmt.Sprintf("it has been in the state %s for over %.0f minutes", e.passing, passingFor.Minutes())
	}
	name, fault := kind.Text(cmp.Or(i.Name, e.name, i.Key)), kind.Text(i.Fault)
	news := e.ref == "" || !e.missing.IsZero() || name != e.name || fault != e.fault || i.Warning != e.warning || !proto.Equal(before, now)
	if e.outlivesResize(i.State) {
		e.setResize(finished)
		news = true
	}
	e.fingerprint = i.Fingerprint
	e.warning = i.Warning
	e.whyUnknown = i.WhyUnknown
	if news && before != nil {
		e.note(changes(before.GetVm(), now.GetVm())...)
		e.hasHistory = true
	}
	e.ref = i.Ref
	e.name = name
	e.fault = fault
	e.inventory = now
	e.missing = time.Time{}
	return news
}

func (e *entry) vanish() {
	if was := e.inventory.GetVm().GetState(); was != Unknown || e.ref != "" { // or else an earlier poller has said it
		e.note(&fleetv1.Event{Kind: "vm.removed", Before: was, Summary: "virtual machine is no longer listed by its provider"})
	}
	e.inventory.Vm.State, e.inventory.Vm.OpenPortsKnown = Unknown, false
	e.missing = time.Now()
	e.values = nil
	e.hasHistory = true
}

func (e *entry) note(events ...*fleetv1.Event) {
	e.events = append(e.events, events...)
	e.events = e.events[max(0, len(e.events)-maxEvents):]
}

// Read tells how an instance was at the last poll.
func (a *Account) Read(key string, r *kind.Reading) kind.Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.entries[key]
	if e == nil {
		return kind.Status{Name: key, State: agentlessv1.PollState_POLL_STATE_UNKNOWN, Reason: "it has been removed"}
	}
	r.Inventory = proto.CloneOf(e.inventory)
	r.Events = e.events
	e.events = nil
	r.Inventory.Vm.ResizeUnfinished = e.resize != finished
	s := e.status()
	if s.State == agentlessv1.PollState_POLL_STATE_ONLINE {
		if e.warning != "" {
			r.Problem(kind.Warning, kind.Text(e.warning))
		}
		if e.resize == interrupted {
			r.Problem(kind.Warning, "a resize was interrupted, and the machine may still shut down")
		}
	}
	if state := e.inventory.GetVm().GetState(); s.State != agentlessv1.PollState_POLL_STATE_UNKNOWN && state != Unknown {
		r.AddBool(series.PowerOn, state == Running)
	}
	for _, metric := range slices.Sorted(maps.Keys(e.values)) {
		r.Add(metric, e.values[metric])
	}
	for _, nic := range e.inventory.GetInterfaces() {
		if s.Address == "" && len(nic.GetAddresses()) > 0 {
			s.Address, _, _ = strings.Cut(nic.GetAddresses()[0], "/")
		}
	}
	return s
}

func (e *entry) status() kind.Status {
	s := kind.Status{Name: e.name, State: agentlessv1.PollState_POLL_STATE_OFFLINE}
	unknown := func(why string) { s.State, s.Reason = agentlessv1.PollState_POLL_STATE_UNKNOWN, why }
	switch state := e.inventory.GetVm().GetState(); {
	case !e.missing.IsZero():
		unknown("its provider no longer lists it; unless it returns, it is removed on " + e.until.UTC().Format("2006-01-02 at 15:04 UTC"))
	case e.ref == "":
		unknown("this poller has not seen it yet")
	case e.fault != "":
		s.Reason = e.fault
	case state == Running:
		s.State = agentlessv1.PollState_POLL_STATE_ONLINE
	case state == Starting:
		unknown("it is starting")
	case state == Unknown:
		unknown(cmp.Or(e.whyUnknown, "its provider does not know its state"))
	case e.resize == interrupted:
		s.Reason = "a resize has stopped it and could not start it again; try: warren wake"
	default:
		s.Reason, s.Stopped = "it is "+state, true
	}
	return s
}

// Recall notes an instance that controllers know, so that its changes and its vanishing are noticed.
func (a *Account) Recall(known *agentlessv1.KnownDevice) {
	a.mu.Lock()
	defer a.mu.Unlock()
	inv := known.GetInventory()
	key := inv.GetOrigin().GetKey()
	if known.GetGone() {
		if e := a.entries[key]; e != nil && (e.ref == "" || !e.missing.IsZero()) {
			delete(a.entries, key)
			a.devices.Remove(key)
		}
		return
	}
	a.unmaskCopy(inv)
	switch e := a.entries[key]; {
	case e == nil:
		if a.devices.Changed(key, kind.NoNews) {
			a.entries[key] = &entry{name: inv.GetOrigin().GetName(), hasHistory: true, inventory: proto.CloneOf(&fleetv1.Inventory{
				Vm: cmp.Or(inv.GetVm(), &fleetv1.VirtualMachine{}), Hardware: inv.GetHardware(), Interfaces: inv.GetInterfaces(), Hostname: inv.GetHostname(),
			})}
		}
	case !e.hasHistory && inv.GetVm() != nil: // the first poll was quicker
		e.hasHistory = true
		if events := changes(inv.GetVm(), e.inventory.GetVm()); len(events) > 0 {
			e.note(events...)
			a.devices.Changed(key, kind.Urgent)
		}
	}
	e := a.entries[key]
	if e == nil {
		return
	}
	if e.name == key && e.whyUnknown != "" { // the provider has given no name
		e.name = cmp.Or(inv.GetOrigin().GetName(), key)
		a.devices.Changed(key, kind.Urgent)
	}
	if e.inheritsResize(inv.GetVm()) {
		e.setResize(interrupted)
		a.devices.Changed(key, kind.Urgent)
	}
	e.informed = true
}

// refOf is what the provider calls an instance that it has listed, and which machine that was.
func (a *Account) refOf(key string) (string, identity, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.entries[key]; e != nil && e.ref != "" && e.missing.IsZero() {
		return e.ref, e.identity(), nil
	}
	return "", identity{}, errors.New("the provider does not list this machine, so nothing was sent")
}
