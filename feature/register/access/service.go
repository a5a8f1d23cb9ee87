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

// reportInputs holds the inputs of one report.
type reportInputs struct {
	scope    book.Scope
	language report.Language
	self     identity.NodeID
	// trustLog, members and rules leave out the customers that are hidden from the caller.
	trustLog trust.Shown
	members  policy.Directory
	rules    *policy.Policy
	// paths maps a peer's ID to the network path from this machine to that peer.
	paths map[identity.NodeID]presence.Path
	// summaries and register are nil if they cannot be read.
	summaries *search.Summaries
	register  *book.Book
	warnings  []string
}

// Render implements AccessReportService.
func (s service) Render(ctx context.Context, req *registerv1.AccessReportRequest) (*registerv1.AccessReportResponse, error) {
	register := s.register
	if _, err := register.Host.Caller.Who(ctx); err != nil {
		return nil, err
	}

	inputs := &reportInputs{self: register.Host.Machine.ID}
	var err error
	if inputs.language, err = report.ParseLanguage(req.GetLanguage()); err != nil {
		return nil, err
	}
	if customer := strings.TrimSpace(req.GetCustomer()); customer != "" {
		code, err := register.ResolveCustomer(ctx, customer)
		inputs.scope = book.ScopeOf(code)
		if err != nil {
			return nil, err
		}
	}

	if err := inputs.loadAll(ctx, register); err != nil {
		return nil, err
	}

	response := &registerv1.AccessReportResponse{Reach: inputs.listRights(), Machines: inputs.describeMachines(), Warnings: inputs.warnings}
	if inputs.register != nil {
		response.Freshness = inputs.register.Freshness
	}
	response.Report, err = inputs.buildDocument(response).Render(req.GetFormat(), inputs.language, register.Host.Machine.MeshName, time.Now())
	return response, err
}

// loadAll fetches the inputs. It fails only if the policy cannot be read. For any other input that
// is unavailable, it adds a warning.
func (in *reportInputs) loadAll(ctx context.Context, register *store.Register) error {
	current := register.Host.Machine.View.Now()
	visible := register.Host.Caller.Visible(ctx)
	if current.PolicyErr != nil {
		return fault.New(fault.Unavailable, "this machine cannot read the policy").Try("warren doctor").Says(fault.PolicyUnreadable)
	}

	in.trustLog = view.ShownTo(current.Log, visible)
	in.members, _ = policy.Members(in.trustLog, time.Now())
	in.rules = current.Policy
	if !visible.All {
		in.rules = current.Policy.Shown(visible, in.members)
	}

	var fetching sync.WaitGroup
	var inventoryErr, registerErr error
	fetching.Go(func() { in.summaries, inventoryErr = register.Host.Devices.Finder(ctx).Summaries(ctx) })
	fetching.Go(func() { in.register, registerErr = register.Open(ctx) })
	in.paths = map[identity.NodeID]presence.Path{}
	for _, p := range register.Host.Peers.Look(ctx) {
		in.paths[p.ID] = p
	}
	fetching.Wait()

	l := in.language
	if inventoryErr != nil {
		in.summaries = nil
		in.warnings = append(in.warnings, l.T("No controller answers, so encryption and screen locks are unknown.",
			"Kein Controller antwortet, daher sind Verschlüsselung und Bildschirmsperren unbekannt."))
	}
	if registerErr != nil {
		in.warnings = append(in.warnings, l.T("Loans are left out, because the register cannot be read: %s.",
			"Ausleihen fehlen, weil das Register nicht gelesen werden kann: %s.", fault.Of(registerErr).Message))
	} else if stale := in.register.Freshness.GetStale(); stale != "" {
		in.warnings = append(in.warnings, l.T("Loans are from this machine's copy of the register, which may be old: %s.",
			"Die Ausleihen stammen aus der Kopie des Registers auf diesem Gerät, die veraltet sein kann: %s.", stale))
	}
	return nil
}

// listRights returns every right that the policy grants, now or at a later time, on the machines,
// hosts and routes in the scope.
func (in *reportInputs) listRights() (rights []*registerv1.Reach) {
	customerByName := map[string]string{}
	for _, d := range in.members.Devices {
		customerByName[d.Name] = identity.CustomerCode(d.Customer)
	}
	// A host or a route belongs to the customer of its gateways.
	for _, r := range in.members.Resources {
		for _, id := range r.Gateways {
			gateway, _ := in.trustLog.Device(id)
			customerByName[r.String()] = cmp.Or(customerByName[r.String()], identity.CustomerCode(gateway.Customer))
		}
	}

	// Compared with no policy at all, every right shows up as newly allowed.
	for _, allowed := range policy.Compare(nil, in.rules, in.members).Allowed {
		targets := slices.DeleteFunc(allowed.On, func(name string) bool { return !in.scope.Has(customerByName[name]) })
		// Skip rights that are about future members, the register or monitoring, or are out of
		// scope.
		if allowed.Later || allowed.OfRegister() || allowed.OfMonitor() || len(targets) == 0 {
			continue
		}

		holders := allowed.Who
		// A rule for IP packets names machines as its holders. The report may go to the customer,
		// so it must not name another customer's machines.
		if allowed.IP != nil && in.scope.Customer != "" {
			holders = slices.DeleteFunc(holders, func(name string) bool { return customerByName[name] != "" && !in.scope.Has(customerByName[name]) })
			if len(holders) < len(allowed.Who) {
				holders = append(holders, in.language.T("(another customer)", "(ein anderer Kunde)"))
			}
		}

		rights = append(rights, &registerv1.Reach{
			Who: holders, Right: allowed.Right(), Packets: allowed.IP != nil, On: targets, From: max(0, allowed.Period.From.UnixMilli()), Until: max(0, allowed.Period.Until.UnixMilli()),
		})
	}
	return rights
}

// describeMachines returns a description of each machine in the scope, sorted by name.
func (in *reportInputs) describeMachines() (machines []*registerv1.ReachedMachine) {
	lent := in.lentDevices()
	now := time.Now()
	for _, d := range in.members.Devices {
		m := &registerv1.ReachedMachine{Name: d.Name, Customer: identity.CustomerCode(d.Customer)}
		if !in.scope.Has(m.GetCustomer()) {
			continue
		}

		var summary *fleetv1.DeviceSummary
		if in.summaries != nil {
			summary = in.summaries.ByNode[d.ID.String()]
		}
		for _, check := range posture.Judge(summary, now) {
			switch check.GetId() {
			case posture.DiskEncryption:
				m.Encryption = formatVerdict(check)
			case posture.ScreenLock:
				m.ScreenLock = formatVerdict(check)
			}
		}

		// Note why the machine counts as remote, if it does.
		switch {
		case d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD:
			m.Remote = "private"
		case d.Client != nil:
			m.Remote = "client"
		case lent[d.ID.String()]:
			m.Remote = "loan"
		case in.isPortable(d.ID.String(), summary):
			m.Remote = "laptop"
		case d.Site == "":
			m.Remote = "no site"
		}

		in.addPath(m, &d)
		machines = append(machines, m)
	}

	slices.SortFunc(machines, func(a, b *registerv1.ReachedMachine) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return machines
}

func formatVerdict(check *fleetv1.PostureCheck) string {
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
func (in *reportInputs) lentDevices() map[string]bool {
	lent := map[string]bool{}
	if in.register == nil {
		return lent
	}

	for loan := range in.register.Rows(book.Loans) {
		state := loan.Get("state")
		component := in.register.FirstLinked(loan, "component")
		if component != nil && (state == "shipped" || state == "received") {
			lent[component.Facts.GetDevice()] = true
		}
	}
	return lent
}

// isPortable reports whether a device is a laptop or a tablet, by its inventory or by the register.
func (in *reportInputs) isPortable(deviceID string, summary *fleetv1.DeviceSummary) bool {
	kinds := []string{facts.KindOf(summary)}
	if in.register != nil {
		if component := in.register.ComponentOfDevice(deviceID); component != nil {
			kinds = append(kinds, component.Kind())
		}
	}
	return slices.Contains(kinds, "laptop") || slices.Contains(kinds, "tablet")
}

// addPath fills in the path by which this machine reaches the machine d.
func (in *reportInputs) addPath(m *registerv1.ReachedMachine, d *policy.Device) {
	switch p, hasPath := in.paths[d.ID]; {
	case d.ID == in.self:
		m.Path = "self"
	case d.Client != nil:
		m.Path = "gateway"
		m.Via = in.machineName(d.Client.Gateway)
	case !hasPath || !p.Asked():
		m.Path = "unknown"
	case !p.Online:
		m.Path = "none"
	case p.Pong.Kind == mesh.PathMemberUDP || p.Pong.Kind == mesh.PathMemberTLS:
		m.Path = "relayed"
		m.RoundTripMs = presence.Milliseconds(p.Pong.RTT)
		if relay, ok := in.trustLog.DeviceByName(p.Pong.Via); ok {
			m.Via = in.machineName(relay.ID)
		}
	default:
		m.Path = "direct"
		m.RoundTripMs = presence.Milliseconds(p.Pong.RTT)
	}
}

// machineName returns a machine's name. It returns "" if the machine is hidden from the caller, or
// belongs to a customer outside the report's scope.
func (in *reportInputs) machineName(id identity.NodeID) string {
	if d, _ := in.trustLog.Device(id); d.Customer == "" || in.scope.Has(identity.CustomerCode(d.Customer)) {
		return d.Name
	}
	return ""
}
