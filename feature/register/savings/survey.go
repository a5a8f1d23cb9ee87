package savings

import (
	"context"
	"errors"
	"strings"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/register/book"
	"warren/feature/register/value"
	"warren/fleet/report"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
)

// periodDays is the number of past days whose readings and job runs are considered. It equals the
// default retention of time series.
const periodDays = 30

// survey holds the data from which one response is made: the register, and the machines in scope.
// Its methods work out the findings, and write their texts in one language.
type survey struct {
	*book.Book
	report.Language
	host  *host.Host
	scope book.Scope
	now   time.Time
	today value.Date

	machines []*machine
	// byDevice maps a device's ID to its machine. A virtual machine and the member that runs inside
	// it are one machine.
	byDevice map[string]*machine
	// controllerErr says why the list of devices is incomplete. Once it is set, the survey sends no
	// further requests to the controllers.
	controllerErr error
	// unchecked has a sentence for each part of the survey that could not be done.
	unchecked []string
	// sharerCounts caches the results of countSharers, by contract.
	sharerCounts map[*book.Row]int
}

// machine is a computer in use, physical or virtual.
type machine struct {
	name, customer string
	// rows holds the machine's components in the register. A member inside a virtual machine also
	// has the virtual machine's component.
	rows []*book.Row
	// record and inventory are nil for a computer that only the register knows.
	record    *fleetv1.DeviceRecord
	inventory *fleetv1.Inventory
	isVirtual bool
	// isHypervisor is true if virtual machines run on this machine.
	isHypervisor bool
	// load is nil if there are too few readings.
	load *load
}

func newSurvey(h *host.Host, b *book.Book, scope book.Scope, now time.Time) *survey {
	return &survey{Book: b, host: h, scope: scope, now: now, today: value.DateOf(now), byDevice: map[string]*machine{}, sharerCounts: map[*book.Row]int{}}
}

// componentKind returns the kind of the machine's first component, or "" if it has none.
func (m *machine) componentKind() string {
	if len(m.rows) == 0 {
		return ""
	}
	return m.rows[0].Kind()
}

// isMember reports whether the machine runs warren.
func (m *machine) isMember() bool {
	return m.record != nil && m.record.GetAgentless() == nil && m.record.GetRole() != "client"
}

// isPrivate reports whether the machine belongs to a person, and not to the firm.
func (m *machine) isPrivate() bool { return m.record.GetOwnership() == "byod" }

// isComputer reports whether a row, which may be nil, is a laptop, a desktop or a server.
func isComputer(r *book.Row) bool {
	return r != nil && (r.Kind() == "laptop" || r.Kind() == "desktop" || r.Kind() == "server")
}

// inUse reports whether a component counts as being in use.
func inUse(r *book.Row) bool {
	switch r.Get("state") {
	case "", "in use", "in repair":
		return true
	case "in stock":
		return r.Get("holder") != ""
	}
	return false
}

// findMachines fills v.machines with the members, the virtual machines, and the other components that
// are computers.
func (v *survey) findMachines(ctx context.Context) {
	hypervisors := map[hostKey]bool{}
	for _, hit := range v.searchDevices(ctx) {
		record := hit.GetRecord()
		inventory := hit.GetSummary().GetInventory()
		customer := identity.CustomerCode(record.GetCustomer())
		if record.GetRevoked() || !v.scope.Has(customer) || !v.Rights.Read.Has(customer) {
			continue
		}
		if isVM(record) {
			hypervisors[newHostKey(customer, inventory.GetVm().GetHost())] = true
		}
		v.addDevice(&machine{name: record.GetName(), customer: customer, record: record, inventory: inventory})
	}

	// Add the computers that only the register knows.
	for r := range v.RowsIn(v.scope, book.Components) {
		if isComputer(r) && inUse(r) && v.byDevice[r.Facts.GetDevice()] == nil {
			v.machines = append(v.machines, &machine{name: r.Name(), customer: r.Customer, rows: []*book.Row{r}, isVirtual: r.Facts.GetVirtual()})
		}
	}

	for _, m := range v.machines {
		m.isHypervisor = m.name != "" && hypervisors[newHostKey(m.customer, m.name)]
	}
}

// searchDevices asks the controllers for the devices, and returns the virtual machines last. It
// leaves out the other devices in device sets, such as sensors. It sets v.controllerErr if some
// devices or their inventories are missing.
func (v *survey) searchDevices(ctx context.Context) []*fleetv1.SearchHit {
	// WithoutMany leaves out the devices in device sets. NoInventory and NoAgentless, below, hold
	// the reason why that part of an answer is missing.
	devices, err := v.host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{WithoutMany: true})
	v.controllerErr = err
	if devices.GetNoInventory() != "" {
		v.controllerErr = errors.New(devices.GetNoInventory())
	}
	if v.controllerErr != nil {
		return devices.GetHits()
	}

	// Virtual machines belong to device sets, and need a search of their own. Without them, the
	// licence seats that they take would look free.
	vms, err := v.host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{OnlyMany: true, Query: `device.class == "vm"`})
	v.controllerErr = err
	if err == nil && vms.GetNoAgentless() != "" {
		v.controllerErr = errors.New(vms.GetNoAgentless())
	}
	return append(devices.GetHits(), vms.GetHits()...)
}

func isVM(record *fleetv1.DeviceRecord) bool { return record.GetAgentless().GetClass() == "vm" }

// addDevice adds a device to the survey if it is a computer. If the device is a virtual machine in
// which a member runs, it is merged into that member's machine. Members must therefore be added
// first.
func (v *survey) addDevice(device *machine) {
	id := device.record.GetId()
	row := v.ComponentOfDevice(id)
	m := device
	// GetMember returns the ID of the member that runs inside a virtual machine, if any.
	if member := v.byDevice[device.record.GetAgentless().GetMember()]; member != nil && member.customer == device.customer {
		m = member
	} else if device.isMember() || isVM(device.record) || isComputer(row) {
		v.machines = append(v.machines, device)
	} else {
		return
	}

	v.byDevice[id] = m
	m.isVirtual = isVM(device.record) || device.inventory.GetHardware().GetVirtual()
	if row != nil {
		m.isVirtual = m.isVirtual || row.Facts.GetVirtual()
		m.rows = append(m.rows, row)
	}
}

// hostKey is used to match a machine with the host that a virtual machine reports. name is in lower
// case, and has no domain.
type hostKey struct{ customer, name string }

func newHostKey(customer, name string) hostKey {
	shortName, _, _ := strings.Cut(strings.ToLower(name), ".")
	return hostKey{customer, shortName}
}

// askControllers calls ask with a client of a controller's service, and returns "" on success. On
// failure it notes in the survey that subject was not checked, and returns the reason.
func askControllers[C any](ctx context.Context, v *survey, subject string, newClient func(*connect.Client) C, ask func(context.Context, C) error) (reason string) {
	const timeout = 30 * time.Second
	err := v.controllerErr
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		var client C
		client, err = controller.ClientFor(ctx, v.host.Caller, v.host.Controllers, newClient)
		if err == nil {
			err = ask(ctx, client)
		}
		if err != nil && ctx.Err() != nil {
			err = errors.New("the controller took too long; try one customer at a time")
		}
	}

	if err == nil {
		return ""
	}
	reason = strings.TrimSuffix(fault.Of(err).Message, ".")
	v.noteUnchecked(subject, reason)
	return reason
}

func (v *survey) noteUnchecked(subject, reason string) {
	v.unchecked = append(v.unchecked, v.T("Not checked: %s (%s).", "Nicht geprüft: %s (%s).", subject, strings.TrimSuffix(reason, ".")))
}
