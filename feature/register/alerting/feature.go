package alerting

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/store"
	"warren/feature/register/value"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/host"
)

// Monitoring is a controller's catalogue and alert engine.
type Monitoring interface {
	// Hardware returns the hardware that a device has last reported, or nil.
	Hardware(device string) *fleetv1.Hardware
	// ApplyRegister replaces the digest, and does not block.
	ApplyRegister(*fleetv1.RegisterDigest)
}

// Feature returns the feature that keeps the digest current on a controller.
func Feature(r *store.Register, m Monitoring) host.Feature {
	return host.Feature{Parts: func() ([]host.Part, error) {
		if r.Host.Controller == nil {
			return nil, nil
		}
		run := func(ctx context.Context) error {
			c := r.Host.Controller
			w := &watcher{
				joins:      r.Joined,
				monitoring: m, confirmedRows: r.Signed, roster: c.Roster,
				replicaRows: func() rows.Set { return c.State().Snapshot().Rows() },
			}
			return w.run(ctx, r.Host.Machine.View.Watch)
		}
		return []host.Part{{Name: "register alerts", On: host.OnController, Run: run, Optional: true}}, nil
	}}
}

// watcher makes digests. It is for one goroutine.
type watcher struct {
	monitoring Monitoring
	// replicaRows is cheap. confirmedRows asks the leader, and may return newer rows from before a
	// restart.
	replicaRows   func() rows.Set
	confirmedRows func(context.Context) (rows.Set, *registerv1.Freshness)
	roster        func() *fleet.Roster
	joins         book.Joins

	// The last digest, and the inputs that it was made of.
	digest  *fleetv1.RegisterDigest
	rows    rows.Set
	today   value.Date
	devices []device
	// needsDevices is the result of linksDevices for rows. While it is false, devices is empty.
	needsDevices bool
}

// device has the fields by which a device is matched to its component. member is the ID of the
// member that runs on the device, if any.
type device struct{ id, name, customer, serial, member string }

func (w *watcher) run(ctx context.Context, watch func() <-chan struct{}) error {
	for {
		changed := watch()
		began := time.Now()
		w.update(ctx, value.DateOf(began))
		// The pause keeps a long import from being evaluated after each of its batches.
		minPause := min(time.Second+4*time.Since(began), 10*time.Second)
		maxWait := time.Minute
		if !w.digest.GetConfirmed() {
			maxWait = 10 * time.Second
		}
		if !retry.Pause(ctx, minPause) {
			return nil
		}
		if !retry.PauseOrWake(ctx, maxWait, changed) {
			return nil
		}
	}
}

// update makes the digest for a day, and gives it to monitoring if it differs from the last one.
func (w *watcher) update(ctx context.Context, today value.Date) {
	signed := w.rows
	confirmed := w.digest.GetConfirmed()
	if !confirmed || w.replicaRows() != signed || today != w.today && signed.Size() > 0 {
		var freshness *registerv1.Freshness
		signed, freshness = w.confirmedRows(ctx)
		confirmed = freshness.GetStale() == ""
	}
	if signed != w.rows {
		w.needsDevices = linksDevices(signed)
	}
	var devices []device
	if w.needsDevices {
		devices = w.listDevices()
	}
	next := &fleetv1.RegisterDigest{}
	switch {
	case signed.Size() == 0: // an empty register has an empty digest
	case signed == w.rows && today == w.today && slices.Equal(devices, w.devices):
		if confirmed == w.digest.GetConfirmed() {
			return
		}
		next = proto.CloneOf(w.digest)
	default:
		next = makeDigest(signed, devices, w.joins, today)
	}
	next.Confirmed = confirmed
	w.rows = signed
	w.today = today
	w.devices = devices
	if !proto.Equal(next, w.digest) {
		w.digest = next
		w.monitoring.ApplyRegister(next)
	}
}

// linksDevices reports whether some row could need or lend the component of a device.
func linksDevices(signed rows.Set) bool {
	for id, history := range signed.All() {
		if r := book.RowOf(id, history[0]); isCriticalOrOperation(&r) || r.Table == book.Loans && !r.Removed {
			return true
		}
	}
	return false
}

// listDevices returns the devices that are components, which is all but sensors and sources, sorted
// by ID.
func (w *watcher) listDevices() (devices []device) {
	add := func(m *fleetv1.Machine) {
		if record := m.GetPolled().GetRecord(); !m.GetPolled().GetIsSource() && record.GetClass() != series.SensorClass {
			devices = append(devices, device{m.GetId(), m.GetName(), m.GetCustomer(), w.monitoring.Hardware(m.GetId()).GetSerial(), record.GetMember()})
		}
	}
	roster := w.roster()
	for m := range roster.Devices() {
		add(m)
	}
	for m := range roster.Agentless.DevicesOfAllSets() {
		add(m)
	}
	slices.SortFunc(devices, func(a, b device) int { return strings.Compare(a.id, b.id) })
	return devices
}

// mergeDevices returns the facts of devices. Like package facts, it takes a member, the virtual
// machine that it runs on and its management controller for one device. partOf maps the ID of
// each device that was merged to the ID of its member.
func mergeDevices(devices []device) (facts []*registerv1.Facts, partOf map[string]string) {
	// A key is a member's ID or its serial number, within one customer.
	type key struct{ customer, word string }
	members := map[key]*registerv1.Facts{}
	partOf = map[string]string{}
	for _, agentless := range []bool{false, true} { // the members come first
		for _, d := range devices {
			if (fleet.SourceOf(d.id) != "") != agentless {
				continue
			}
			code := identity.CustomerCode(d.customer)
			serial := book.SerialKey(d.serial)
			if member := cmp.Or(members[key{code, d.member}], members[key{code, serial}]); agentless && member != nil {
				member.Serial = cmp.Or(member.GetSerial(), d.serial)
				partOf[d.id] = member.GetDevice()
				continue
			}
			f := &registerv1.Facts{Device: d.id, Name: d.name, Customer: code, Serial: d.serial}
			facts = append(facts, f)
			if !agentless {
				members[key{code, d.id}] = f
				members[key{code, cmp.Or(serial, d.id)}] = f
			}
		}
	}
	return facts, partOf
}

// makeDigest makes the digest of all customers' rows for a day.
func makeDigest(signed rows.Set, devices []device, joins book.Joins, today value.Date) *fleetv1.RegisterDigest {
	facts, partOf := mergeDevices(devices)
	b := book.NewWithJoins(signed, facts, policy.RegisterRights{Read: policy.Owners{All: true}}, joins)
	byDevice := impacts(b)
	for id, member := range partOf {
		if same := byDevice[member]; same != nil {
			byDevice[id] = same
		}
	}
	items := due.Items(b, book.Scope{}, today, today+outlookDays)
	return &fleetv1.RegisterDigest{
		Deadlines: deadlines(b, items, today, due.Soon, maxDeadlines),
		Outlook:   deadlines(b, items, today, outlookDays, maxOutlook),
		Impacts:   byDevice,
	}
}
