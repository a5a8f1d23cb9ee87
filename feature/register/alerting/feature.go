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
	// Hardware is what a device has last reported of itself, or nil.
	Hardware(device string) *fleetv1.Hardware
	// ApplyRegister replaces the digest, and does not block.
	ApplyRegister(*fleetv1.RegisterDigest)
}

// Feature keeps the digest current on a controller.
func Feature(r *store.Register, m Monitoring) host.Feature {
	return host.Feature{Parts: func() ([]host.Part, error) {
		if r.Host.Controller == nil {
			return nil, nil
		}
		run := func(ctx context.Context) error {
			c := r.Host.Controller
			w := &watcher{
				joins:      r.Joined,
				monitoring: m, signed: r.Signed, roster: c.Roster,
				replica: func() rows.Set { return c.State().Snapshot().Rows() },
			}
			return w.run(ctx, r.Host.Machine.View.Watch)
		}
		return []host.Part{{Name: "register alerts", On: host.OnController, Run: run, Optional: true}}, nil
	}}
}

// watcher makes digests. It is for one goroutine.
type watcher struct {
	monitoring Monitoring
	// replica is cheap. signed asks the leader, and may have newer rows from before a restart.
	replica func() rows.Set
	signed  func(context.Context) (rows.Set, *registerv1.Freshness)
	roster  func() *fleet.Roster
	joins   book.Joins

	// The last digest, and what it was made of.
	digest  *fleetv1.RegisterDigest
	rows    rows.Set
	today   value.Date
	devices []device
	// linked is the result of linksDevices. Without it, devices is empty.
	linked bool
}

// device is what matches a device to its component.
type device struct{ id, name, customer, serial, member string }

func (w *watcher) run(ctx context.Context, watch func() <-chan struct{}) error {
	for {
		changed, began := watch(), time.Now()
		w.update(ctx, value.DateOf(began))
		// The rest keeps a long import from being evaluated after each of its batches.
		rest, wait := min(time.Second+4*time.Since(began), 10*time.Second), time.Minute
		if !w.digest.GetConfirmed() {
			wait = 10 * time.Second
		}
		if !retry.Pause(ctx, rest) || !retry.PauseOrWake(ctx, wait, changed) {
			return nil
		}
	}
}

// update gives monitoring a new digest if it differs.
func (w *watcher) update(ctx context.Context, today value.Date) {
	signed, confirmed := w.rows, w.digest.GetConfirmed()
	if !confirmed || w.replica() != signed || today != w.today && signed.Size() > 0 {
		var freshness *registerv1.Freshness
		signed, freshness = w.signed(ctx)
		confirmed = freshness.GetStale() == ""
	}
	if signed != w.rows {
		w.linked = linksDevices(signed)
	}
	var devices []device
	if w.linked {
		devices = w.listDevices()
	}
	next := &fleetv1.RegisterDigest{}
	switch {
	case signed.Size() == 0:
	case signed == w.rows && today == w.today && slices.Equal(devices, w.devices):
		if confirmed == w.digest.GetConfirmed() {
			return
		}
		next = proto.CloneOf(w.digest)
	default:
		next = evaluate(signed, devices, w.joins, today)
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

// linksDevices tells whether a row could need or lend the component of a device.
func linksDevices(signed rows.Set) bool {
	for id, history := range signed.All() {
		if r := book.RowOf(id, history[0]); matters(&r) || r.Table == book.Loans && !r.Removed {
			return true
		}
	}
	return false
}

// listDevices gives those that are components: all but sensors and sources.
func (w *watcher) listDevices() (out []device) {
	add := func(m *fleetv1.Machine) bool {
		if record := m.GetPolled().GetRecord(); !m.GetPolled().GetIsSource() && record.GetClass() != series.SensorClass {
			out = append(out, device{m.GetId(), m.GetName(), m.GetCustomer(), w.monitoring.Hardware(m.GetId()).GetSerial(), record.GetMember()})
		}
		return true
	}
	roster := w.roster()
	roster.Devices()(add)
	roster.Agentless.AllMany()(add)
	slices.SortFunc(out, func(a, b device) int { return strings.Compare(a.id, b.id) })
	return out
}

// evaluate takes a member, the virtual machine that it runs on and its management controller
// for one device, as package facts does.
func evaluate(signed rows.Set, devices []device, joins book.Joins, today value.Date) *fleetv1.RegisterDigest {
	var facts []*registerv1.Facts
	members, partOf := map[[2]string]*registerv1.Facts{}, map[string]string{} // members are by customer and ID or serial number
	for _, agentless := range []bool{false, true} {
		for _, d := range devices {
			if (fleet.SourceOf(d.id) != "") != agentless {
				continue
			}
			code, serial := identity.CustomerCode(d.customer), book.SerialKey(d.serial)
			if member := cmp.Or(members[[2]string{code, d.member}], members[[2]string{code, serial}]); agentless && member != nil {
				member.Serial, partOf[d.id] = cmp.Or(member.GetSerial(), d.serial), member.GetDevice()
				continue
			}
			f := &registerv1.Facts{Device: d.id, Name: d.name, Customer: code, Serial: d.serial}
			facts = append(facts, f)
			if !agentless {
				members[[2]string{code, d.id}], members[[2]string{code, cmp.Or(serial, d.id)}] = f, f
			}
		}
	}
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
