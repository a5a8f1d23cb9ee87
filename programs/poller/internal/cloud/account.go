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

	"warren/fleet/series"
	"warren/programs/poller/kind"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
)

const (
	// Timeout bounds a poll. The Client gives up sooner on a server that is silent.
	Timeout = 2 * time.Minute
	// keepMissing is how long an instance is kept after it has vanished from the provider's list.
	keepMissing = time.Hour
	// keepAllMissing replaces keepMissing while the list is empty.
	keepAllMissing = 24 * time.Hour
	// throttleGrace is how long the last list stays valid while polls are throttled. The first
	// throttled poll always keeps the list, however old it is.
	throttleGrace = 3 * time.Minute
	// maxEvents bounds the events of one instance that wait to be reported.
	maxEvents = 300
	// maxTransitional is how long a state such as starting may last before it is a fault.
	maxTransitional = 30 * time.Minute
	// unknownGrace is how long a provider may take to learn a machine's state.
	unknownGrace = 20 * time.Second
)

// Values holds the measurements of one instance, by the metric's name.
type Values map[string]float64

// Provider is the API of a cloud or a hypervisor. One goroutine at a time calls List and then
// Measure, while other goroutines call Machine. List and Measure record a section that they cannot
// read with r.MarkUnread.
type Provider interface {
	// List returns all instances, or an error.
	List(ctx context.Context, r *kind.Reading) ([]Instance, error)
	// Measure returns the measurements of the running instances, by key.
	Measure(ctx context.Context, r *kind.Reading, running []Instance) map[string]Values
	// Machine reads one instance afresh.
	Machine(ctx context.Context, ref string) (Machine, error)
	// Release ends logins and connections. No other method runs meanwhile.
	Release(ctx context.Context)
}

// Account implements kind.DeviceSet on top of a Provider. It remembers the provider's virtual
// machines, called instances, from one poll to the next, so that it can report which have appeared,
// changed or vanished.
//
// An instance is recalled when the scheduler passes in the controllers' record of it, which an
// earlier poller may have reported.
type Account struct {
	provider Provider
	devices  *kind.Devices
	// orderSlots is a semaphore that limits how many orders are under way.
	orderSlots chan struct{}

	// usersLock is a channel used as a mutex. It guards users, the number of running polls and
	// orders, and is also held during Provider.Release.
	usersLock chan struct{}
	users     int

	// listedAt is when a poll last got a list, and throttled is whether a poll has been throttled
	// since then.
	listedAt  time.Time
	throttled bool
	// lastProblems are the source's problems as of the last successful list. A throttled poll
	// reports them again.
	lastProblems []*agentlessv1.Series

	mu      sync.Mutex
	entries map[string]*entry // by key
	// keyByRef maps each Instance.Ref in the last list to the instance's key. It is nil unless the
	// provider's machines are Copyable.
	keyByRef map[string]string
}

// entry is the Account's record of one instance.
type entry struct {
	// ref is Instance.Ref. It is empty while the instance is known only from a controller.
	ref         string
	name, fault string

	// These three are copied from Instance.
	fingerprint, warning, whyUnknown string
	// transitional names the current state if that state should not last, and is otherwise empty.
	// transitionalSince is when the state began.
	transitional      string
	transitionalSince time.Time
	inventory         *fleetv1.Inventory
	values            Values
	events            []*fleetv1.Event

	// missingSince is when the provider stopped listing the instance, or zero. removeAt is when the
	// missing instance will be removed.
	missingSince, removeAt time.Time

	// hasHistory means that the instance has been recalled or has changed. After that, a difference
	// from the controllers' inventory causes no event.
	hasHistory bool
	// ignoreRecall means that the instance has been recalled before, or has had a resize. A further
	// recall may then be out of date about the machine's identity and its resize.
	ignoreRecall bool

	resize      resizeState
	resizeSince time.Time
}

// New returns the prober of a source whose API is p.
func New(s kind.Source, p Provider) *Account {
	return &Account{provider: p, devices: s.Devices, orderSlots: make(chan struct{}, maxOrders), usersLock: make(chan struct{}, 1), entries: map[string]*entry{}}
}

// acquireProvider keeps the provider's logins and connections open until release is called. The
// last user to call release closes them.
func (a *Account) acquireProvider(ctx context.Context) (release func()) {
	a.usersLock <- struct{}{}
	a.users++
	<-a.usersLock

	return func() {
		a.usersLock <- struct{}{}
		defer func() { <-a.usersLock }()
		a.users--
		if a.users == 0 {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), LoginGrace)
			defer cancel()
			a.provider.Release(ctx)
		}
	}
}

// Poll lists the instances, and then measures those that run.
func (a *Account) Poll(ctx context.Context, r *kind.Reading) error {
	release := a.acquireProvider(ctx)
	defer release()

	list, err := a.provider.List(ctx, r)
	// If the provider throttles the call, the last list stays valid for a while, and the poll does
	// not fail.
	inGrace := !a.throttled || time.Since(a.listedAt) < throttleGrace
	if IsThrottled(err) && !a.listedAt.IsZero() && inGrace {
		a.throttled = true
		r.MarkUnread("machines", err)
		// Repeat the problems of the last list, so that their alerts do not end.
		for _, problem := range a.lastProblems {
			r.Series = append(r.Series, proto.CloneOf(problem))
		}
		return nil
	}
	if err != nil {
		return err
	}

	running, missing := a.applyList(list, !a.listedAt.IsZero(), r)
	a.listedAt = time.Now()
	a.throttled = false
	a.lastProblems = nil
	for _, s := range r.Series {
		if s.GetName() == series.DeviceProblem {
			a.lastProblems = append(a.lastProblems, proto.CloneOf(s))
		}
	}

	switch {
	case len(list) > 0:
		r.AddFinding("Machines: %d. Running: %d. No longer listed: %d.", len(list), len(running), missing)
	case missing > 0:
		r.MarkUnread("machines", fmt.Errorf("the provider lists no machine, where it had %d; check the permissions of the credentials", missing))
		fallthrough
	default:
		r.AddFinding("No machine is listed. If there should be some, check the target and the permissions of the credentials.")
	}

	values := a.provider.Measure(ctx, r, running)
	for _, unread := range r.Inventory.GetUnread() {
		r.AddFinding("Not read (%s): %s.", unread.GetSection(), unread.GetReason())
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	for _, instance := range running {
		if e := a.entries[instance.Key]; e != nil && !maps.Equal(e.values, values[instance.Key]) {
			e.values = values[instance.Key]
			a.devices.MarkChanged(instance.Key, kind.ValuesChanged)
		}
	}
	return nil
}

// applyList updates the entries from the provider's list. It returns the running instances, and how
// many known instances the list lacks. hasListedBefore is false for the first list, whose instances
// are not announced as new.
func (a *Account) applyList(list []Instance, hasListedBefore bool, r *kind.Reading) (running []Instance, missing int) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.assignKeys(list)
	seen := make(map[string]bool, len(list))
	for _, instance := range list {
		e := a.entries[instance.Key]
		if seen[instance.Key] {
			continue
		}
		if e == nil {
			// A new instance is left out if it is terminated already, or if the device set has no
			// room for it.
			if instance.State == Terminated {
				continue
			}
			if accepted := a.devices.MarkChanged(instance.Key, kind.Urgent); !accepted {
				continue
			}
		}
		seen[instance.Key] = true

		if e == nil {
			e = &entry{}
			a.entries[instance.Key] = e
			if hasListedBefore {
				e.addEvents(&fleetv1.Event{Kind: "vm.added", Summary: "virtual machine appeared"})
			}
		}

		if e.update(instance) {
			a.devices.MarkChanged(instance.Key, kind.Urgent)
		}
		if instance.State == Running {
			running = append(running, instance)
		}

		// Report the problem on the source, since a device in the state unknown has no series and
		// no alerts.
		if e.transitional == Unknown && time.Since(e.transitionalSince) >= unknownGrace {
			r.AddProblem(kind.Warning, "the provider does not know the state of "+e.name)
		}
	}

	// Mark the instances that the list lacks as missing. Remove those that were terminated or have
	// been missing for too long.
	retention := keepMissing
	if len(list) == 0 {
		retention = keepAllMissing
	}
	for key, e := range a.entries {
		switch {
		case seen[key]:
		case e.inventory.GetVm().GetState() == Terminated, !e.missingSince.IsZero() && time.Since(e.missingSince) >= retention:
			delete(a.entries, key)
			a.devices.Remove(key)
		default:
			missing++
			if e.missingSince.IsZero() {
				e.markMissing()
				a.devices.MarkChanged(key, kind.Urgent)
			}
			e.removeAt = e.missingSince.Add(retention)
		}
	}
	return running, missing
}

// update replaces the entry's content by the provider's current description, and adds events for
// the differences. It returns true if the change has to be reported at once.
func (e *entry) update(instance Instance) bool {
	current := instance.toInventory()
	previous := e.inventory
	// Tags are nil if they could not be read, so the previous tags are kept.
	if instance.Tags == nil {
		current.Vm.Tags = previous.GetVm().GetTags()
	}
	if instance.State != Running {
		e.values = nil
	}

	// A state that should pass, such as starting, becomes a fault if it lasts too long.
	if transitional := instance.transitionalState(); transitional != e.transitional {
		e.transitional = transitional
		e.transitionalSince = time.Now()
	}
	isInTransition := e.transitional != "" && e.transitional != Unknown
	if instance.Fault == "" && isInTransition && time.Since(e.transitionalSince) > maxTransitional {
		instance.Fault = fmt.Sprintf("it has been in the state %s for over %.0f minutes", e.transitional, maxTransitional.Minutes())
	}

	name := kind.Text(cmp.Or(instance.Name, e.name, instance.Key))
	fault := kind.Text(instance.Fault)
	// The instance has appeared if this poller lists it for the first time, or again after it was
	// missing.
	appeared := e.ref == "" || !e.missingSince.IsZero()
	changed := appeared || name != e.name || fault != e.fault || instance.Warning != e.warning || !proto.Equal(previous, current)
	if e.endsInterruptedResize(instance.State) {
		e.setResize(resizeFinished)
		changed = true
	}

	e.fingerprint = instance.Fingerprint
	e.warning = instance.Warning
	e.whyUnknown = instance.WhyUnknown
	if changed && previous != nil {
		e.addEvents(changeEvents(previous.GetVm(), current.GetVm())...)
		e.hasHistory = true
	}

	e.ref = instance.Ref
	e.name = name
	e.fault = fault
	e.inventory = current
	e.missingSince = time.Time{}
	return changed
}

// markMissing records that the provider no longer lists the instance.
func (e *entry) markMissing() {
	// A recalled instance whose state is Unknown gets no event, since an earlier poller has
	// reported it.
	if lastState := e.inventory.GetVm().GetState(); lastState != Unknown || e.ref != "" {
		e.addEvents(&fleetv1.Event{Kind: "vm.removed", Before: lastState, Summary: "virtual machine is no longer listed by its provider"})
	}
	e.inventory.Vm.State = Unknown
	e.inventory.Vm.OpenPortsKnown = false
	e.missingSince = time.Now()
	e.values = nil
	e.hasHistory = true
}

// addEvents queues events for the next Read, and drops the oldest beyond maxEvents.
func (e *entry) addEvents(events ...*fleetv1.Event) {
	e.events = append(e.events, events...)
	e.events = e.events[max(0, len(e.events)-maxEvents):]
}

// Read implements kind.DeviceSet. It describes an instance as it was at the last poll.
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
	r.Inventory.Vm.ResizeUnfinished = e.resize != resizeFinished

	status := e.status()
	if status.State == agentlessv1.PollState_POLL_STATE_ONLINE {
		if e.warning != "" {
			r.AddProblem(kind.Warning, kind.Text(e.warning))
		}
		if e.resize == resizeInterrupted {
			r.AddProblem(kind.Warning, "a resize was interrupted, and the machine may still shut down")
		}
	}

	if state := e.inventory.GetVm().GetState(); status.State != agentlessv1.PollState_POLL_STATE_UNKNOWN && state != Unknown {
		r.AddBool(series.PowerOn, state == Running)
		addExposedPorts(r)
	}
	for _, metric := range slices.Sorted(maps.Keys(e.values)) {
		r.Add(metric, e.values[metric])
	}

	for _, nic := range e.inventory.GetInterfaces() {
		if status.Address == "" && len(nic.GetAddresses()) > 0 {
			status.Address, _, _ = strings.Cut(nic.GetAddresses()[0], "/")
		}
	}
	return status
}

// status converts the instance's state to the status of a device. A machine that somebody has
// stopped is offline, but raises no alert.
func (e *entry) status() kind.Status {
	s := kind.Status{Name: e.name, State: agentlessv1.PollState_POLL_STATE_OFFLINE}
	setUnknown := func(reason string) {
		s.State = agentlessv1.PollState_POLL_STATE_UNKNOWN
		s.Reason = reason
	}

	switch state := e.inventory.GetVm().GetState(); {
	case !e.missingSince.IsZero():
		setUnknown("its provider no longer lists it; unless it returns, it is removed on " + e.removeAt.UTC().Format("2006-01-02 at 15:04 UTC"))
	case e.ref == "":
		setUnknown("this poller has not seen it yet")
	case e.fault != "":
		s.Reason = e.fault
	case state == Running:
		s.State = agentlessv1.PollState_POLL_STATE_ONLINE
	case state == Starting:
		setUnknown("it is starting")
	case state == Unknown:
		setUnknown(cmp.Or(e.whyUnknown, "its provider does not know its state"))
	case e.resize == resizeInterrupted:
		s.Reason = "a resize has stopped it and could not start it again; try: warren wake"
	default:
		s.Reason = "it is " + state
		s.Stopped = true
	}
	return s
}

// Recall implements kind.DeviceSet. It records an instance that the controllers know, so that this
// poller notices when the instance has changed or vanished.
func (a *Account) Recall(known *agentlessv1.KnownDevice) {
	a.mu.Lock()
	defer a.mu.Unlock()

	inv := known.GetInventory()
	key := inv.GetOrigin().GetKey()
	// The controllers say that the instance is gone. It is forgotten unless the provider's last
	// list has it.
	if known.GetGone() {
		if e := a.entries[key]; e != nil && (e.ref == "" || !e.missingSince.IsZero()) {
			delete(a.entries, key)
			a.devices.Remove(key)
		}
		return
	}

	a.rekeyMistakenCopy(inv)
	switch e := a.entries[key]; {
	// This poller has not listed the instance. It starts from the controllers' record if the device
	// set has room.
	case e == nil:
		if a.devices.MarkChanged(key, kind.NoChange) {
			a.entries[key] = &entry{name: inv.GetOrigin().GetName(), hasHistory: true, inventory: proto.CloneOf(&fleetv1.Inventory{
				Vm: cmp.Or(inv.GetVm(), &fleetv1.VirtualMachine{}), Hardware: inv.GetHardware(), Interfaces: inv.GetInterfaces(), Hostname: inv.GetHostname(),
			})}
		}
	case !e.hasHistory && inv.GetVm() != nil: // the first poll came before the recall
		e.hasHistory = true
		if events := changeEvents(inv.GetVm(), e.inventory.GetVm()); len(events) > 0 {
			e.addEvents(events...)
			a.devices.MarkChanged(key, kind.Urgent)
		}
	}

	e := a.entries[key]
	if e == nil {
		return
	}
	if e.name == key && e.whyUnknown != "" { // the provider has given no name
		e.name = cmp.Or(inv.GetOrigin().GetName(), key)
		a.devices.MarkChanged(key, kind.Urgent)
	}
	if e.inheritsResize(inv.GetVm()) {
		e.setResize(resizeInterrupted)
		a.devices.MarkChanged(key, kind.Urgent)
	}
	e.ignoreRecall = true
}

// lookUpRef returns the provider's reference for an instance, and the instance's identity as of the
// last list. It fails if the instance was not in that list.
func (a *Account) lookUpRef(key string) (string, identity, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.entries[key]; e != nil && e.ref != "" && e.missingSince.IsZero() {
		return e.ref, e.identity(), nil
	}
	return "", identity{}, errors.New("the provider does not list this machine, so nothing was sent")
}
