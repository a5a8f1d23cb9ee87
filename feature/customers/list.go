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
	return s.customers.listCustomers(ctx), nil
}

// listCustomers returns the customers that the caller may see. If the controllers do not answer, it
// returns the part that this machine knows, with notes that say what is missing.
func (c *customers) listCustomers(ctx context.Context) *customerv1.ListCustomersResponse {
	response := &customerv1.ListCustomersResponse{Boundaries: c.view.Now().Policy.HasBoundaries()}
	codes := c.records.Customers(ctx)
	if len(codes) == 0 {
		return response
	}

	var (
		requests               sync.WaitGroup
		profiles               map[string]*customerv1.Profile
		alerts                 map[string]uint32
		profilesErr, alertsErr error
	)
	requests.Go(func() { profiles, profilesErr = c.records.Profiles(ctx) })
	requests.Go(func() { alerts, alertsErr = c.countFiringAlerts(ctx) })

	byCode := map[string]*customerv1.Customer{}
	for _, code := range codes {
		byCode[code] = &customerv1.Customer{Code: code}
	}
	labels, devicesNote := c.countDevices(ctx, byCode)
	requests.Wait()

	for _, code := range codes {
		customer := byCode[code]
		customer.Profile = profiles[code]
		if customer.Profile == nil {
			customer.Profile = &customerv1.Profile{Name: cmp.Or(labels[code], code)}
		}
		if alertsErr == nil {
			customer.Alerts = new(alerts[code])
		}
		response.Customers = append(response.Customers, customer)
	}

	switch {
	case profilesErr != nil:
		response.Notes = append(response.Notes, "Names and alerts are not known: "+fault.Of(profilesErr).Message+".")
	case alertsErr != nil:
		response.Notes = append(response.Notes, "Alerts are not known: "+fault.Of(alertsErr).Message+".")
	}
	if devicesNote != "" {
		response.Notes = append(response.Notes, devicesNote)
	}
	return response
}

// countDevices adds each device to the counts of its customer in byCode. labels maps each code to
// the label that one of the customer's devices has. If some devices could not be counted, note says
// so in a sentence for the user.
func (c *customers) countDevices(ctx context.Context, byCode map[string]*customerv1.Customer) (labels map[string]string, note string) {
	labels = map[string]string{}
	addCount := func(label, state string, n uint32) {
		customer := byCode[identity.CustomerCode(label)]
		if customer == nil {
			return
		}
		labels[customer.GetCode()] = label
		customer.Machines += n
		if state == "online" {
			customer.Online += n
		} else if state != "offline" {
			customer.Unknown += n
		}
	}

	finder := c.devices.Finder(ctx)
	devices, note := finder.WithAgentless(ctx, finder.All(ctx))
	for _, d := range devices {
		if !d.Record.GetRevoked() {
			addCount(d.Record.GetCustomer(), d.Record.GetState(), 1)
		}
	}
	if note != "" || len(finder.Sources(ctx)) == 0 {
		return labels, note
	}

	// The list above lacks the sensors and virtual machines of device sets, so ask a controller to
	// count them.
	for _, state := range []string{"online", "offline", "unknown"} {
		found, err := c.devices.SearchAll(ctx, &fleetv1.SearchRequest{Query: `device.state == "` + state + `"`, CountBy: "customer", OnlyMany: true})
		if err != nil {
			return labels, "Sensors and virtual machines are not counted: " + fault.Of(err).Message + "."
		}
		for _, group := range found.GetCounts() {
			addCount(group.GetValue(), state, group.GetCount())
		}
	}
	return labels, ""
}

// countFiringAlerts returns the number of firing alerts by customer code. An alert about several
// machines counts once for each of their customers.
func (c *customers) countFiringAlerts(ctx context.Context) (map[string]uint32, error) {
	client, err := controller.ClientFor(ctx, c.caller, c.controllers, fleetv1connect.NewAlertServiceClient)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	list, err := client.List(ctx, &fleetv1.ListAlertsRequest{})
	switch {
	case ctx.Err() != nil:
		return nil, fault.New(fault.Unavailable, "no controller answered within %s", directory.OptionalWait).Says(fault.NoController)
	case err != nil:
		return nil, err
	case list.GetEvaluatedAt() == 0:
		return nil, fault.New(fault.Unavailable, "the rules have not been evaluated yet").Says(fault.ControllerNotReady)
	}

	counts := map[string]uint32{}
	for _, alert := range list.GetAlerts() {
		if alert.GetState() != "firing" {
			continue
		}
		codes := map[string]bool{identity.CustomerCode(alert.GetCustomer()): true}
		for _, machine := range alert.GetMachines() {
			codes[identity.CustomerCode(machine.GetCustomer())] = true
		}
		for code := range codes {
			counts[code]++
		}
	}
	return counts, nil
}

// Get implements CustomerService.
func (s service) Get(ctx context.Context, req *customerv1.GetCustomerRequest) (*customerv1.GetCustomerResponse, error) {
	c := s.customers
	code, err := c.records.Customer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	all := c.listCustomers(ctx)
	response := &customerv1.GetCustomerResponse{Notes: all.GetNotes()}
	for _, customer := range all.GetCustomers() {
		if customer.GetCode() == code {
			response.Customer = customer
		}
	}

	sites := records.SitesOf(c.view.Now().Log)
	for _, label := range slices.Sorted(maps.Keys(sites)) {
		if sites[label].Customer == code {
			response.Sites = append(response.Sites, sites[label].Name)
		}
	}
	response.Technicians = c.technicianNames(ctx, code)
	return response, nil
}

// technicianNames returns the sorted names of the technicians who may open a session on some machine of
// a customer. It names only technicians whose own machine the caller may see.
func (c *customers) technicianNames(ctx context.Context, code string) (names []string) {
	now := c.view.Now()
	visible := c.caller.Visible(ctx)
	members, _ := policy.Members(now.Log, time.Now())
	// A made-up device shows who will have access to a customer that has no machine yet.
	members.Devices = append(members.Devices, policy.Device{Customer: code, Roles: []string{"device"}})
	compiled := policy.Compile(now.Policy, members)

	for _, d := range members.Devices {
		if identity.CustomerCode(d.Customer) != code {
			continue
		}
		for _, grant := range compiled.Sessions(d.ID) {
			workstation, _ := now.Log.Device(grant.Technician.Node)
			if visible.Device(workstation) && !slices.Contains(names, grant.Technician.Name) {
				names = append(names, grant.Technician.Name)
			}
		}
	}

	slices.Sort(names)
	return names
}
