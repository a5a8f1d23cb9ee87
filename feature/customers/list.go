package customers

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/policy"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/records"
)

// List implements CustomerService.
func (s service) List(ctx context.Context, req *customerv1.ListCustomersRequest) (*customerv1.ListCustomersResponse, error) {
	if req.GetOnlyBoundaries() {
		return &customerv1.ListCustomersResponse{Boundaries: s.customers.view.Now().Policy.HasBoundaries()}, nil
	}
	return s.customers.list(ctx), nil
}

func (c *customers) list(ctx context.Context) *customerv1.ListCustomersResponse {
	out := &customerv1.ListCustomersResponse{Boundaries: c.view.Now().Policy.HasBoundaries()}
	codes := c.records.Customers(ctx)
	if len(codes) == 0 {
		return out
	}
	var (
		asking            sync.WaitGroup
		profiles          map[string]*customerv1.Profile
		alerts            map[string]uint32
		noNames, noAlerts error
	)
	asking.Go(func() { profiles, noNames = c.records.Profiles(ctx) })
	asking.Go(func() { alerts, noAlerts = c.firing(ctx) })
	byCode := map[string]*customerv1.Customer{}
	for _, code := range codes {
		byCode[code] = &customerv1.Customer{Code: code}
	}
	labels, note := c.count(ctx, byCode)
	asking.Wait()
	for _, code := range codes {
		one := byCode[code]
		one.Profile = cmp.Or(profiles[code], &customerv1.Profile{Name: cmp.Or(labels[code], code)})
		if noAlerts == nil {
			one.Alerts = new(alerts[code])
		}
		out.Customers = append(out.Customers, one)
	}
	switch {
	case noNames != nil:
		out.Notes = append(out.Notes, "Names and alerts are not known: "+fault.Of(noNames).Message+".")
	case noAlerts != nil:
		out.Notes = append(out.Notes, "Alerts are not known: "+fault.Of(noAlerts).Message+".")
	}
	if note != "" {
		out.Notes = append(out.Notes, note)
	}
	return out
}

// count adds each device to its customer, and gives a label for each code.
func (c *customers) count(ctx context.Context, byCode map[string]*customerv1.Customer) (labels map[string]string, note string) {
	labels = map[string]string{}
	add := func(label, state string, n uint32) {
		one := byCode[identity.CustomerCode(label)]
		if one == nil {
			return
		}
		labels[one.GetCode()] = label
		one.Machines += n
		if state == "online" {
			one.Online += n
		} else if state != "offline" {
			one.Unknown += n
		}
	}
	f := c.devices.Finder(ctx)
	devices, note := f.WithAgentless(ctx, f.All(ctx))
	for _, d := range devices {
		if !d.Record.GetRevoked() {
			add(d.Record.GetCustomer(), d.Record.GetState(), 1)
		}
	}
	if note != "" || len(f.Sources(ctx)) == 0 {
		return labels, note
	}
	for _, state := range []string{"online", "offline", "unknown"} {
		found, err := c.devices.SearchAll(ctx, &fleetv1.SearchRequest{Query: `device.state == "` + state + `"`, CountBy: "customer", OnlyMany: true})
		if err != nil {
			return labels, "Sensors and virtual machines are not counted: " + fault.Of(err).Message + "."
		}
		for _, group := range found.GetCounts() {
			add(group.GetValue(), state, group.GetCount())
		}
	}
	return labels, ""
}

// firing counts the alerts that fire, by code. One of several machines counts once for each customer.
func (c *customers) firing(ctx context.Context) (map[string]uint32, error) {
	client, err := controller.ClientFor(ctx, c.caller, c.controllers, fleetv1connect.NewAlertServiceClient)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	res, err := client.List(ctx, &fleetv1.ListAlertsRequest{})
	switch {
	case ctx.Err() != nil:
		return nil, fault.New(fault.Unavailable, "no controller answered within %s", directory.OptionalWait)
	case err != nil:
		return nil, err
	case res.GetEvaluatedAt() == 0:
		return nil, fault.New(fault.Unavailable, "the rules have not been evaluated yet")
	}
	out := map[string]uint32{}
	for _, a := range res.GetAlerts() {
		if a.GetState() != "firing" {
			continue
		}
		codes := map[string]bool{identity.CustomerCode(a.GetCustomer()): true}
		for _, m := range a.GetMachines() {
			codes[identity.CustomerCode(m.GetCustomer())] = true
		}
		for code := range codes {
			out[code]++
		}
	}
	return out, nil
}

// Get implements CustomerService.
func (s service) Get(ctx context.Context, req *customerv1.GetCustomerRequest) (*customerv1.GetCustomerResponse, error) {
	c := s.customers
	code, err := c.records.Customer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	all, now := c.list(ctx), c.view.Now()
	out := &customerv1.GetCustomerResponse{Notes: all.GetNotes()}
	for _, one := range all.GetCustomers() {
		if one.GetCode() == code {
			out.Customer = one
		}
	}
	sites := records.SitesOf(now.Log)
	for _, label := range slices.Sorted(maps.Keys(sites)) {
		if sites[label].Customer == code {
			out.Sites = append(out.Sites, sites[label].Name)
		}
	}
	out.Technicians = c.technicians(ctx, code)
	return out, nil
}

// technicians are those who have a verb on a machine of a customer, or will have on its first.
func (c *customers) technicians(ctx context.Context, code string) (names []string) {
	now, visible := c.view.Now(), c.caller.Visible(ctx)
	members, _ := policy.Members(now.Log, time.Now())
	members.Devices = append(members.Devices, policy.Device{Customer: code, Roles: []string{"device"}})
	compiled := policy.Compile(now.Policy, members)
	for _, d := range members.Devices {
		if identity.CustomerCode(d.Customer) != code {
			continue
		}
		for _, g := range compiled.Sessions(d.ID) {
			if desk, _ := now.Log.Device(g.Technician.Node); visible.Device(desk) && !slices.Contains(names, g.Technician.Name) {
				names = append(names, g.Technician.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}
