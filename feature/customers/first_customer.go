package customers

import (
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

// relabelling holds the changes that give members and sources another customer label or site.
type relabelling struct {
	records records.Amendment
	sources []*agentlessv1.Source
	// sourceRevisions maps the name of a source to the revision at which it was read.
	sourceRevisions map[string]uint64
}

func (m relabelling) signSources(ctx context.Context, client *documents.Client) error {
	for _, source := range m.sources {
		draft, err := client.SourceDraft(source)
		if err != nil {
			return err
		}
		if _, err := client.Write(ctx, draft, new(m.sourceRevisions[source.GetName()])); err != nil {
			return err
		}
	}
	return nil
}

// addNote adds a sentence to the preview that the user sees.
func (a *addition) addNote(format string, args ...any) {
	a.preview.Notes = append(a.preview.Notes, fmt.Sprintf(format, args...))
}

// codeOf returns the code of the customer that a label stands for after the addition. A label that
// equals the new customer's name stands for the new customer.
func (a *addition) codeOf(label string) string {
	code := a.preview.GetCode()
	if name := a.profiles[code].GetName(); label != "" && (strings.EqualFold(label, name) || identity.SameCustomer(label, name)) {
		return code
	}
	return identity.CustomerCode(label)
}

// planFirstCustomer adds to the plan the effects that the first customer has on the existing
// labels, sites and grants. It returns the codes of all customers that the policy has to declare.
func (c *customers) planFirstCustomer(ctx context.Context, now view.Now, a *addition) ([]string, error) {
	versions, err := c.documents.List(ctx, document.Source)
	if err != nil {
		return nil, err
	}

	var sources []*agentlessv1.Source
	a.relabelling.sourceRevisions = map[string]uint64{}
	for _, v := range versions {
		source := &agentlessv1.Source{}
		if err := proto.Unmarshal(v.GetBody(), source); err != nil {
			return nil, fmt.Errorf("read source %s: %w", v.GetName(), err)
		}
		sources = append(sources, source)
		a.relabelling.sourceRevisions[source.GetName()] = v.GetRevision()
	}

	devices := slices.DeleteFunc(slices.Collect(now.Log.Devices()), func(d trust.Device) bool { return d.Revoked })
	codes := a.planLabels(devices, sources)
	if err := a.planMachines(now.Log, devices); err != nil {
		return nil, err
	}
	if err := a.planSources(now.Log, sources); err != nil {
		return nil, err
	}

	// List in the preview the grants whose traffic the new boundaries between customers will block.
	logAfter, err := a.relabelling.records.Preview(now.Log)
	if err != nil {
		return nil, err
	}
	members, _ := policy.Members(logAfter, time.Now())
	for _, crossing := range now.Policy.Crossings(members) {
		a.preview.Cut = append(a.preview.Cut, &customerv1.CutPackets{
			Line: uint32(crossing.Line), Grant: policy.GrantText(now.PolicyText, crossing.Grant), Customers: crossing.Customers,
		})
	}

	a.addNote("From now on a technician sees only the customers on which they have a grant, and a machine only its own.")
	a.addNote("Such a technician no longer sees other people's scripts and saved searches, until an admin shares them or gives them to a customer.")
	return codes, nil
}

// planLabels plans a customer for each label of a member or source, and lists the labels in the
// preview. It returns the sorted codes of those customers and of the new customer.
func (a *addition) planLabels(devices []trust.Device, sources []*agentlessv1.Source) (codes []string) {
	labels := map[string]*customerv1.CarriedLabel{}
	// addUse notes that a label is used at a site, and returns the label's entry.
	addUse := func(label, site string) *customerv1.CarriedLabel {
		if labels[label] == nil {
			labels[label] = &customerv1.CarriedLabel{Label: label, Code: a.codeOf(label)}
		}
		carried := labels[label]
		if site != "" && !slices.Contains(carried.GetSites(), site) {
			carried.Sites = append(carried.Sites, site)
		}
		return carried
	}

	for _, d := range devices {
		carried := addUse(d.Customer, d.Site)
		carried.Machines++
	}
	for _, source := range sources {
		carried := addUse(source.GetCustomer(), source.GetSite())
		carried.Sources++
	}
	delete(labels, "") // the provider's own devices have no label

	codes = []string{a.preview.GetCode()}
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		carried := labels[label]
		a.preview.Labels = append(a.preview.Labels, carried)
		codes = append(codes, carried.GetCode())
		// A label needs a profile only if it differs from its code, and then becomes the customer's
		// name.
		if a.profiles[carried.GetCode()] == nil && label != carried.GetCode() {
			a.profiles[carried.GetCode()] = &customerv1.Profile{Name: label}
		}
		if identity.CustomerCode(label) != carried.GetCode() {
			a.addNote("The label %q is replaced by %s. Standing jobs, windows, routes of alerts and invites that name it have to be made anew.", label, carried.GetCode())
		}
	}

	slices.Sort(codes)
	return slices.Compact(codes)
}

// planMachines plans to replace a member's label by the new customer's code if the label is that
// customer's name. Where several customers share a site, it plans a separate site for each customer
// that does not own the site.
func (a *addition) planMachines(log *trust.Log, devices []trust.Device) error {
	sites := records.SitesOf(log)
	notedSites := map[string]bool{}
	for _, d := range devices {
		change := &warrenv1.MemberChange{Node: d.ID[:]}
		code := a.codeOf(d.Customer)
		if code != identity.CustomerCode(d.Customer) {
			change.Customer = &code
		}

		siteOwner := a.codeOf(sites[trust.SiteLabel(d.Site)].Customer)
		if siteOwner != "" && code != "" && code != siteOwner {
			if d.IsGateway() {
				return fault.New(fault.Conflict, "the site %q has gateways of the customers %s and %s, and each can take over its LAN", d.Site, siteOwner, code).
					Try("warren device set %s --site NAME, then again", d.Name).Says(fault.MixedSite, d.Site)
			}
			change.Site = new(identity.CustomerSite(code, d.Site))
			if !notedSites[change.GetSite()] {
				notedSites[change.GetSite()] = true
				a.addNote("The site %q stays with %s. The machines of %s there move to %q.", d.Site, siteOwner, code, change.GetSite())
			}
		}

		if change.Customer != nil || change.Site != nil {
			a.relabelling.records.Members = append(a.relabelling.records.Members, change)
		}
		if code != "" && log.IsController(d.ID) {
			a.addNote("The controller %s belongs to %s, and whoever is root on it can read every customer's data.", d.Name, code)
		}
	}
	return nil
}

// planSources plans to replace the labels of sources, as planMachines does for members. A source
// without a label gets the customer of its pollers. It fails if a source's poller belongs to
// another customer.
func (a *addition) planSources(log *trust.Log, sources []*agentlessv1.Source) error {
	for _, source := range sources {
		code := a.codeOf(source.GetCustomer())
		for _, d := range records.Pollers(source, log) {
			// A poller without a customer is the provider's own, and may poll any source.
			if d.Customer == "" {
				continue
			}
			if code == "" {
				code = a.codeOf(d.Customer)
				a.addNote("The source %s goes to %s, whose machine %s polls it.", source.GetName(), code, d.Name)
			} else if code != a.codeOf(d.Customer) {
				return fault.New(fault.Conflict, "the source %s belongs to %s, but its poller %s to %s", source.GetName(), code, d.Name, a.codeOf(d.Customer)).
					Try("warren sources set %s --poller NODE, then again", source.GetName()).Says(fault.PollsForOther, d.Name, source.GetName())
			}
		}

		if code != identity.CustomerCode(source.GetCustomer()) {
			source.Customer = code
			a.relabelling.sources = append(a.relabelling.sources, source)
		}
	}
	return nil
}
