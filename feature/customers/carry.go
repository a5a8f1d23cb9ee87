package customers

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	customerv1 "warren/api/warren/customer/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/records"
	"warren/node/view"
)

// moves are the records and sources that get another label or site.
type moves struct {
	records records.Amendment
	sources []*agentlessv1.Source
}

func (m moves) signSources(ctx context.Context, client *documents.Client) error {
	for _, s := range m.sources {
		body, err := proto.MarshalOptions{Deterministic: true}.Marshal(s)
		if err == nil {
			_, err = client.Put(ctx, document.Source, s.GetName(), body)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *addition) note(format string, args ...any) {
	a.preview.Notes = append(a.preview.Notes, fmt.Sprintf(format, args...))
}

// codeOf is the customer that a label stands for from now on. One that spells the new customer's
// name stands for that customer.
func (a *addition) codeOf(label string) string {
	code := a.preview.GetCode()
	if name := a.profiles[code].GetName(); label != "" && (strings.EqualFold(label, name) || identity.SameCustomer(label, name)) {
		return code
	}
	return identity.CustomerCode(label)
}

// carryOver adds to the first addition what becomes of labels, sites and grants, and gives all codes.
func (c *customers) carryOver(ctx context.Context, now view.Now, a *addition) ([]string, error) {
	versions, err := c.documents.List(ctx, document.Source)
	if err != nil {
		return nil, err
	}
	var sources []*agentlessv1.Source
	for _, v := range versions {
		s := &agentlessv1.Source{}
		if err := proto.Unmarshal(v.GetBody(), s); err != nil {
			return nil, fmt.Errorf("read source %s: %w", v.GetName(), err)
		}
		sources = append(sources, s)
	}
	devices := slices.DeleteFunc(slices.Collect(now.Log.Devices()), func(d trust.Device) bool { return d.Revoked })
	codes := a.carryLabels(devices, sources)
	if err := cmp.Or(a.carryMachines(now.Log, devices), a.carrySources(now.Log, sources)); err != nil {
		return nil, err
	}
	after, err := a.moves.records.Preview(now.Log)
	if err != nil {
		return nil, err
	}
	members, _ := policy.Members(after, time.Now())
	for _, crossing := range now.Policy.Crossings(members) {
		a.preview.Cut = append(a.preview.Cut, &customerv1.CutPackets{
			Line: uint32(crossing.Line), Grant: policy.GrantText(now.PolicyText, crossing.Grant), Customers: crossing.Customers,
		})
	}
	a.note("From now on a technician sees only the customers on which they have a grant, and a machine only its own.")
	a.note("Such a technician no longer sees other people's scripts and saved searches, until an admin shares them or gives them to a customer.")
	a.note("Machines with an older version of warren can no longer join.")
	return codes, nil
}

// carryLabels lists the labels, and makes a customer of each.
func (a *addition) carryLabels(devices []trust.Device, sources []*agentlessv1.Source) (codes []string) {
	labels := map[string]*customerv1.CarriedLabel{}
	bears := func(label, site string) *customerv1.CarriedLabel {
		l := cmp.Or(labels[label], &customerv1.CarriedLabel{Label: label, Code: a.codeOf(label)})
		labels[label] = l
		if site != "" && !slices.Contains(l.GetSites(), site) {
			l.Sites = append(l.Sites, site)
		}
		return l
	}
	for _, d := range devices {
		bears(d.Customer, d.Site).Machines++
	}
	for _, s := range sources {
		bears(s.GetCustomer(), s.GetSite()).Sources++
	}
	delete(labels, "")
	codes = []string{a.preview.GetCode()}
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		l := labels[label]
		a.preview.Labels = append(a.preview.Labels, l)
		codes = append(codes, l.GetCode())
		if a.profiles[l.GetCode()] == nil && label != l.GetCode() {
			a.profiles[l.GetCode()] = &customerv1.Profile{Name: label}
		}
		if identity.CustomerCode(label) != l.GetCode() {
			a.note("The label %q is replaced by %s. Standing jobs, windows, routes of alerts and invites that name it have to be made anew.", label, l.GetCode())
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// carryMachines replaces labels that spell the new customer's name, and gives each customer a
// site of its own where one name stood for the sites of several.
func (a *addition) carryMachines(log *trust.Log, devices []trust.Device) error {
	sites, split := records.SitesOf(log), map[string]bool{}
	for _, d := range devices {
		change, code := &warrenv1.MemberChange{Node: d.ID[:]}, a.codeOf(d.Customer)
		if code != identity.CustomerCode(d.Customer) {
			change.Customer = &code
		}
		if owner := a.codeOf(sites[trust.SiteLabel(d.Site)].Customer); owner != "" && code != "" && code != owner {
			if d.IsGateway() {
				return fault.New(fault.Conflict, "the site %q has gateways of the customers %s and %s, and each can take over its LAN", d.Site, owner, code).
					Try("warren device set %s --site NAME, then again", d.Name)
			}
			change.Site = new(identity.CustomerSite(code, d.Site))
			if !split[change.GetSite()] {
				split[change.GetSite()] = true
				a.note("The site %q stays with %s. The machines of %s there move to %q.", d.Site, owner, code, change.GetSite())
			}
		}
		if change.Customer != nil || change.Site != nil {
			a.moves.records.Members = append(a.moves.records.Members, change)
		}
		if code != "" && log.IsController(d.ID) {
			a.note("The controller %s belongs to %s, and whoever is root on it can read every customer's data.", d.Name, code)
		}
	}
	return nil
}

// carrySources replaces labels as carryMachines does. A source without one gets that of its pollers.
func (a *addition) carrySources(log *trust.Log, sources []*agentlessv1.Source) error {
	for _, s := range sources {
		code := a.codeOf(s.GetCustomer())
		for _, d := range records.Pollers(s, log) {
			if d.Customer == "" {
				continue
			}
			if code == "" {
				code = a.codeOf(d.Customer)
				a.note("The source %s goes to %s, whose machine %s polls it.", s.GetName(), code, d.Name)
			} else if code != a.codeOf(d.Customer) {
				return fault.New(fault.Conflict, "the source %s belongs to %s, but its poller %s to %s", s.GetName(), code, d.Name, a.codeOf(d.Customer)).
					Try("warren sources set %s --poller NODE, then again", s.GetName())
			}
		}
		if code != identity.CustomerCode(s.GetCustomer()) {
			s.Customer = code
			a.moves.sources = append(a.moves.sources, s)
		}
	}
	return nil
}
