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
				findJoin:   r.Joined,
				monitoring: m, confirmedRows: r.SignedRows, roster: c.Roster,
				replicaRows: func() rows.Set { return c.State().Snapshot().Rows() },
			}
			return w.run(ctx, r.Host.Machine.View.Watch)
		}
		return []host.Part{{Name: "register alerts", On: host.OnController, Run: run, Optional: true}}, nil
	}}
}

// watcher keeps the digest up to date. It is not safe for concurrent use.
type watcher struct {
	monitoring Monitoring
	// replicaRows returns the rows of this controller's replicated state, and is cheap.
	// confirmedRows asks the leader for confirmation. After a restart, it may return saved rows
	// that are newer than the replica's.
	replicaRows   func() rows.Set
	confirmedRows func(context.Context) (rows.Set, *registerv1.Freshness)
	roster        func() *fleet.Roster
	findJoin      book.JoinLookup

	// The last digest, and the inputs that it was made of.
	digest  *fleetv1.RegisterDigest
	rows    rows.Set
	today   value.Date
	devices []device
	// needsDevices caches the result of dependsOnDevices for rows. While it is false, devices is
	// empty.
	needsDevices bool
}

// device has the fields by which a device is matched to its component. member is the ID of the
// member that runs on the device, if any.
type device struct{ id, name, customer, serial, member string }

func (w *watcher) run(ctx context.Context, watch func() <-chan struct{}) error {
	for {
		changed := watch()
		start := time.Now()
		w.updateDigest(ctx, value.DateOf(start))

		// The pause keeps the digest from being remade after each batch of a long import.
		minPause := min(time.Second+4*time.Since(start), 10*time.Second)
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

// updateDigest makes the digest for today, and passes it to monitoring if it differs from the last
// digest.
func (w *watcher) updateDigest(ctx context.Context, today value.Date) {
	signed := w.rows
	confirmed := w.digest.GetConfirmed()
	// Fetch the rows again if the last ones were unconfirmed or have changed, or if a new day has
	// begun and the register is not empty.
	if !confirmed || w.replicaRows() != signed || today != w.today && signed.Size() > 0 {
		var freshness *registerv1.Freshness
		signed, freshness = w.confirmedRows(ctx)
		confirmed = freshness.GetStale() == ""
	}

	if signed != w.rows {
		w.needsDevices = dependsOnDevices(signed)
	}
	var devices []device
	if w.needsDevices {
		devices = w.listDevices()
	}

	next := &fleetv1.RegisterDigest{}
	switch {
	case signed.Size() == 0: // an empty register has an empty digest
	// The inputs are unchanged, so at most the digest's confirmation changes.
	case signed == w.rows && today == w.today && slices.Equal(devices, w.devices):
		if confirmed == w.digest.GetConfirmed() {
			return
		}
		next = proto.CloneOf(w.digest)
	default:
		next = makeDigest(signed, devices, w.findJoin, today)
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

// dependsOnDevices reports whether the digest depends on the devices, because some row could need
// or lend a device's component.
func dependsOnDevices(signed rows.Set) bool {
	for id, history := range signed.All() {
		if r := book.RowOf(id, history[0]); isCriticalOrOperation(&r) || r.Table == book.Loans && !r.Removed {
			return true
		}
	}
	return false
}

// listDevices returns the devices that are components, sorted by ID. Sensors and sources are not
// components.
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

// mergeDevices returns the facts of devices. Like package facts, it treats a member, the virtual
// machine that it runs on and its management controller as one device. mergedInto maps the ID of
// each merged device to the ID of its member.
func mergeDevices(devices []device) (facts []*registerv1.Facts, mergedInto map[string]string) {
	// A key is a member's ID or its serial number, within one customer.
	type key struct{ customer, value string }
	members := map[key]*registerv1.Facts{}
	mergedInto = map[string]string{}

	for _, agentless := range []bool{false, true} { // the members come first
		for _, d := range devices {
			// Only an agentless device has a source, which is the system that reports it. Skip the
			// devices of the other pass.
			if (fleet.SourceOf(d.id) != "") != agentless {
				continue
			}

			customer := identity.CustomerCode(d.customer)
			serial := book.SerialKey(d.serial)
			// Merge an agentless device into the member that runs on it, or that has its serial
			// number.
			if member := cmp.Or(members[key{customer, d.member}], members[key{customer, serial}]); agentless && member != nil {
				member.Serial = cmp.Or(member.GetSerial(), d.serial)
				mergedInto[d.id] = member.GetDevice()
				continue
			}

			f := &registerv1.Facts{Device: d.id, Name: d.name, Customer: customer, Serial: d.serial}
			facts = append(facts, f)
			if !agentless {
				members[key{customer, d.id}] = f
				members[key{customer, cmp.Or(serial, d.id)}] = f
			}
		}
	}
	return facts, mergedInto
}

// makeDigest makes the digest of all customers' rows for a day.
func makeDigest(signed rows.Set, devices []device, findJoin book.JoinLookup, today value.Date) *fleetv1.RegisterDigest {
	facts, mergedInto := mergeDevices(devices)
	b := book.NewWithJoins(signed, facts, policy.RegisterRights{Read: policy.Owners{All: true}}, findJoin)

	byDevice := deviceImpacts(b)
	for id, member := range mergedInto {
		if memberImpact := byDevice[member]; memberImpact != nil {
			byDevice[id] = memberImpact
		}
	}

	items := due.Items(b, book.Scope{}, today, today+outlookDays)
	return &fleetv1.RegisterDigest{
		Deadlines: listDeadlines(b, items, today, due.SoonDays, maxDeadlines),
		Outlook:   listDeadlines(b, items, today, outlookDays, maxOutlook),
		Impacts:   byDevice,
	}
}
