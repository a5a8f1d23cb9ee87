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

// periodDays is how far back readings and runs count. It is the default retention of series.
const periodDays = 30

// survey is all that one answer is made of.
type survey struct {
	*book.Book
	report.Language
	host  *host.Host
	scope book.Scope
	now   time.Time
	today value.Date

	machines []*machine
	// byDevice also leads from a virtual machine to the member that runs on it.
	byDevice map[string]*machine
	// blind is why no controller is asked any more.
	blind     error
	unchecked []string
	// sharers counts the components that a contract's cost is divided among.
	sharers map[*book.Row]int
}

// machine is a computer in use.
type machine struct {
	name, customer string
	// rows are its components: its own, and that of the virtual machine that it runs on.
	rows []*book.Row
	// record and inventory are nil for one that was only typed.
	record    *fleetv1.DeviceRecord
	inventory *fleetv1.Inventory
	virtual   bool
	// hypervisor says that virtual machines run on it.
	hypervisor bool
	// load is nil without enough readings.
	load *load
}

func newSurvey(h *host.Host, b *book.Book, scope book.Scope, now time.Time) *survey {
	return &survey{Book: b, host: h, scope: scope, now: now, today: value.DateOf(now), byDevice: map[string]*machine{}, sharers: map[*book.Row]int{}}
}

func (m *machine) kind() string {
	if len(m.rows) == 0 {
		return ""
	}
	return m.rows[0].Kind()
}

// member tells whether it runs warren.
func (m *machine) member() bool {
	return m.record != nil && m.record.GetAgentless() == nil && m.record.GetRole() != "client"
}

func (m *machine) private() bool { return m.record.GetOwnership() == "byod" }

func isComputer(r *book.Row) bool {
	return r != nil && (r.Kind() == "laptop" || r.Kind() == "desktop" || r.Kind() == "server")
}

func inUse(r *book.Row) bool {
	state := r.Get("state")
	return state == "" || state == "in use" || state == "in repair" || state == "in stock" && r.Get("holder") != ""
}

// findMachines lists the members, the virtual machines, and the other components that are computers.
func (v *survey) findMachines(ctx context.Context) {
	members, err := v.host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{WithoutMany: true})
	v.blind = err
	if members.GetNoInventory() != "" {
		v.blind = errors.New(members.GetNoInventory())
	}
	var guests *fleetv1.SearchResponse
	if v.blind == nil {
		if guests, err = v.host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{OnlyMany: true, Query: `device.class == "vm"`}); err == nil && guests.GetNoAgentless() != "" {
			err = errors.New(guests.GetNoAgentless())
		}
		v.blind = err // without them, seats would look free
	}
	hosts := map[[2]string]bool{}
	for _, hit := range append(members.GetHits(), guests.GetHits()...) {
		d, inventory := hit.GetRecord(), hit.GetSummary().GetInventory()
		m := &machine{name: d.GetName(), customer: identity.CustomerCode(d.GetCustomer()), record: d, inventory: inventory}
		if d.GetRevoked() || !v.scope.Has(m.customer) || !v.Rights.Read.Has(m.customer) {
			continue
		}
		row, guest := v.OfDevice(d.GetId()), d.GetAgentless().GetClass() == "vm"
		if guest {
			hosts[hostKey(m.customer, inventory.GetVm().GetHost())] = true
		}
		if inside := v.byDevice[d.GetAgentless().GetMember()]; inside != nil && inside.customer == m.customer {
			m = inside
		} else if m.member() || guest || isComputer(row) {
			v.machines = append(v.machines, m)
		} else {
			continue
		}
		v.byDevice[d.GetId()], m.virtual = m, guest || inventory.GetHardware().GetVirtual() || row != nil && row.Facts.GetVirtual()
		if row != nil {
			m.rows = append(m.rows, row)
		}
	}
	for r := range v.In(v.scope, book.Components) {
		if isComputer(r) && inUse(r) && v.byDevice[r.Facts.GetDevice()] == nil {
			v.machines = append(v.machines, &machine{name: r.Name(), customer: r.Customer, rows: []*book.Row{r}, virtual: r.Facts.GetVirtual()})
		}
	}
	for _, m := range v.machines {
		m.hypervisor = m.name != "" && hosts[hostKey(m.customer, m.name)]
	}
}

// hostKey leaves out a name's domain.
func hostKey(customer, name string) [2]string {
	name, _, _ = strings.Cut(strings.ToLower(name), ".")
	return [2]string{customer, name}
}

// ask puts a question to the controllers. Where that fails, it notes that what was not checked,
// and gives the reason.
func ask[C any](ctx context.Context, v *survey, what string, newClient func(*connect.Client) C, question func(context.Context, C) error) (why string) {
	const patience = 30 * time.Second
	err := v.blind
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		var c C
		if c, err = controller.ClientFor(ctx, v.host.Caller, v.host.Controllers, newClient); err == nil {
			err = question(ctx, c)
		}
		if err != nil && ctx.Err() != nil {
			err = errors.New("the controller took too long; try one customer at a time")
		}
	}
	if err == nil {
		return ""
	}
	why = strings.TrimSuffix(fault.Of(err).Message, ".")
	v.notChecked(what, why)
	return why
}

func (v *survey) notChecked(what, why string) {
	v.unchecked = append(v.unchecked, v.T("Not checked: %s (%s).", "Nicht geprüft: %s (%s).", what, strings.TrimSuffix(why, ".")))
}
