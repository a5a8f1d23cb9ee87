package access

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/feature/register/book"
	"warren/feature/register/facts"
	"warren/feature/register/store"
	"warren/fleet/posture"
	"warren/fleet/report"
	"warren/fleet/search"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/presence"
	"warren/node/view"
)

// service implements AccessReportService.
type service struct{ register *store.Register }

// Feature serves AccessReportService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterAccessReportServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

// survey holds the inputs of one report.
type survey struct {
	scope    book.Scope
	language report.Language
	self     identity.NodeID
	// log, members and rules lack the customers that are hidden from the caller.
	log     trust.Shown
	members policy.Directory
	rules   *policy.Policy
	paths   map[identity.NodeID]presence.Path
	// summaries and register are nil if they cannot be read.
	summaries *search.Summaries
	register  *book.Book
	warnings  []string
}

func (s service) Render(ctx context.Context, req *registerv1.AccessReportRequest) (*registerv1.AccessReportResponse, error) {
	r := s.register
	if _, err := r.Host.Caller.Who(ctx); err != nil {
		return nil, err
	}
	v := &survey{self: r.Host.Machine.ID}
	var err error
	if v.language, err = report.ParseLanguage(req.GetLanguage()); err != nil {
		return nil, err
	}
	if word := strings.TrimSpace(req.GetCustomer()); word != "" {
		code, err := r.Customer(ctx, word)
		v.scope = book.ScopeOf(code)
		if err != nil {
			return nil, err
		}
	}
	if err := v.gather(ctx, r); err != nil {
		return nil, err
	}
	answer := &registerv1.AccessReportResponse{Reach: v.reach(), Machines: v.machines(), Warnings: v.warnings}
	if v.register != nil {
		answer.Freshness = v.register.Freshness
	}
	answer.Report, err = v.document(answer).Render(req.GetFormat(), v.language, r.Host.Machine.MeshName, time.Now())
	return answer, err
}

// gather fills in the survey. It adds a warning for each input that it cannot get, and fails only
// without the policy.
func (v *survey) gather(ctx context.Context, r *store.Register) error {
	now := r.Host.Machine.View.Now()
	visible := r.Host.Caller.Visible(ctx)
	if now.PolicyErr != nil {
		return fault.New(fault.Unavailable, "this machine cannot read the policy").Try("warren doctor")
	}
	v.log = view.ShownTo(now.Log, visible)
	v.members, _ = policy.Members(v.log, time.Now())
	v.rules = now.Policy
	if !visible.All {
		v.rules = now.Policy.Shown(visible, v.members)
	}

	var fetching sync.WaitGroup
	var inventoryErr, registerErr error
	fetching.Go(func() { v.summaries, inventoryErr = r.Host.Devices.Finder(ctx).Summaries(ctx) })
	fetching.Go(func() { v.register, registerErr = r.Open(ctx) })
	v.paths = map[identity.NodeID]presence.Path{}
	for _, p := range r.Host.Peers.Look(ctx) {
		v.paths[p.ID] = p
	}
	fetching.Wait()

	l := v.language
	if inventoryErr != nil {
		v.summaries = nil
		v.warnings = append(v.warnings, l.T("No controller answers, so encryption and screen locks are unknown.",
			"Kein Controller antwortet, daher sind Verschlüsselung und Bildschirmsperren unbekannt."))
	}
	if registerErr != nil {
		v.warnings = append(v.warnings, l.T("Loans are left out, because the register cannot be read: %s.",
			"Ausleihen fehlen, weil das Register nicht gelesen werden kann: %s.", fault.Of(registerErr).Message))
	} else if stale := v.register.Freshness.GetStale(); stale != "" {
		v.warnings = append(v.warnings, l.T("Loans are from this machine's copy of the register, which may be old: %s.",
			"Die Ausleihen stammen aus der Kopie des Registers auf diesem Gerät, die veraltet sein kann: %s.", stale))
	}
	return nil
}

// reach returns all that the policy allows, now or at a later time, on the machines, hosts and
// routes in the scope.
func (v *survey) reach() (rights []*registerv1.Reach) {
	customerByName := map[string]string{}
	for _, d := range v.members.Devices {
		customerByName[d.Name] = identity.CustomerCode(d.Customer)
	}
	for _, r := range v.members.Resources {
		for _, id := range r.Gateways {
			gateway, _ := v.log.Device(id)
			customerByName[r.String()] = cmp.Or(customerByName[r.String()], identity.CustomerCode(gateway.Customer))
		}
	}
	for _, allowed := range policy.Compare(nil, v.rules, v.members).Allowed {
		on := slices.DeleteFunc(allowed.On, func(name string) bool { return !v.scope.Has(customerByName[name]) })
		if allowed.Later || allowed.OfRegister() || allowed.OfMonitor() || len(on) == 0 {
			continue
		}
		who := allowed.Who
		if allowed.IP != nil && v.scope.Customer != "" { // the report may go to the customer, so it names no other customer's machines
			who = slices.DeleteFunc(who, func(name string) bool { return customerByName[name] != "" && !v.scope.Has(customerByName[name]) })
			if len(who) < len(allowed.Who) {
				who = append(who, v.language.T("(another customer)", "(ein anderer Kunde)"))
			}
		}
		rights = append(rights, &registerv1.Reach{
			Who: who, Right: allowed.Right(), Packets: allowed.IP != nil, On: on, From: max(0, allowed.Period.From.UnixMilli()), Until: max(0, allowed.Period.Until.UnixMilli()),
		})
	}
	return rights
}

// machines describes each machine in the scope, sorted by name.
func (v *survey) machines() (machines []*registerv1.ReachedMachine) {
	lent := v.lentDevices()
	now := time.Now()
	for _, d := range v.members.Devices {
		m := &registerv1.ReachedMachine{Name: d.Name, Customer: identity.CustomerCode(d.Customer)}
		if !v.scope.Has(m.GetCustomer()) {
			continue
		}
		var summary *fleetv1.DeviceSummary
		if v.summaries != nil {
			summary = v.summaries.ByNode[d.ID.String()]
		}
		for _, check := range posture.Judge(summary, now) {
			switch check.GetId() {
			case posture.DiskEncryption:
				m.Encryption = verdict(check)
			case posture.ScreenLock:
				m.ScreenLock = verdict(check)
			}
		}
		switch {
		case d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD:
			m.Remote = "private"
		case d.Client != nil:
			m.Remote = "client"
		case lent[d.ID.String()]:
			m.Remote = "loan"
		case v.isPortable(d.ID.String(), summary):
			m.Remote = "laptop"
		case d.Site == "":
			m.Remote = "no site"
		}
		v.addPath(m, &d)
		machines = append(machines, m)
	}
	slices.SortFunc(machines, func(a, b *registerv1.ReachedMachine) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return machines
}

func verdict(check *fleetv1.PostureCheck) string {
	switch check.GetState() {
	case fleetv1.PostureState_POSTURE_STATE_PASS:
		return "yes"
	case fleetv1.PostureState_POSTURE_STATE_FAIL:
		return "no"
	case fleetv1.PostureState_POSTURE_STATE_NOT_APPLICABLE:
		return "no screen"
	default:
		return "unknown"
	}
}

// lentDevices returns the IDs of the devices that are out on loan.
func (v *survey) lentDevices() map[string]bool {
	lent := map[string]bool{}
	if v.register == nil {
		return lent
	}
	for loan := range v.register.Rows(book.Loans) {
		state := loan.Get("state")
		component := v.register.First(loan, "component")
		if component != nil && (state == "shipped" || state == "received") {
			lent[component.Facts.GetDevice()] = true
		}
	}
	return lent
}

// isPortable reports whether a device is a laptop or a tablet, by its inventory or by the register.
func (v *survey) isPortable(device string, summary *fleetv1.DeviceSummary) bool {
	kinds := []string{facts.KindOf(summary)}
	if v.register != nil {
		if component := v.register.OfDevice(device); component != nil {
			kinds = append(kinds, component.Kind())
		}
	}
	return slices.Contains(kinds, "laptop") || slices.Contains(kinds, "tablet")
}

// addPath fills in how this machine reaches the machine d.
func (v *survey) addPath(m *registerv1.ReachedMachine, d *policy.Device) {
	switch p, asked := v.paths[d.ID]; {
	case d.ID == v.self:
		m.Path = "self"
	case d.Client != nil:
		m.Path = "gateway"
		m.Via = v.machineName(d.Client.Gateway)
	case !asked || !p.Asked():
		m.Path = "unknown"
	case !p.Online:
		m.Path = "none"
	case p.Pong.Kind == mesh.PathMemberUDP || p.Pong.Kind == mesh.PathMemberTLS:
		m.Path = "relayed"
		m.RoundTripMs = presence.Milliseconds(p.Pong.RTT)
		if relay, ok := v.log.DeviceByName(p.Pong.Via); ok {
			m.Via = v.machineName(relay.ID)
		}
	default:
		m.Path = "direct"
		m.RoundTripMs = presence.Milliseconds(p.Pong.RTT)
	}
}

// machineName returns a machine's name, or "" if the machine is hidden or belongs to another
// customer than the report's.
func (v *survey) machineName(id identity.NodeID) string {
	if d, _ := v.log.Device(id); d.Customer == "" || v.scope.Has(identity.CustomerCode(d.Customer)) {
		return d.Name
	}
	return ""
}
