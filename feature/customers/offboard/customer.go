package offboard

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
)

// customer is a customer who is being offboarded, with what belongs to them at the time of one request.
type customer struct {
	*admin
	code    string
	profile *customerv1.Profile
	// members include the revoked ones.
	members []trust.Device
	sources []*agentlessv1.Source
	// deviceIDs has the IDs of the members and sources.
	deviceIDs map[string]bool
	// deviceNames has the names that select those members and sources.
	deviceNames map[string]bool
	// searchNames has the names of the customer's saved searches.
	searchNames map[string]bool
	// ownsSiteLabel says, for the label of each site with a member of the customer, whether the site is
	// the customer's.
	ownsSiteLabel map[string]bool
	// othersSiteLabels has the labels with which "site:" selects a site of another customer.
	othersSiteLabels map[string]bool
}

// findCustomer finds a current or former customer by code or name. The local caller has to be an admin.
func (s service) findCustomer(ctx context.Context, name string) (*customer, error) {
	a, err := s.asAdmin(ctx)
	if err != nil {
		return nil, err
	}
	code, lookupErr := a.records.Customer(ctx, name)
	if fault.KindOf(lookupErr) == fault.NotFound { // a former customer has only a profile, which is stored under the code
		code = identity.CustomerCode(strings.TrimPrefix(name, "customer:"))
	}
	if code == "" {
		return nil, lookupErr
	}
	profile := &customerv1.Profile{Name: code}
	stored, err := a.documents.Get(ctx, document.Customer, code)
	switch {
	case err == nil:
		if err := proto.Unmarshal(stored.GetBody(), profile); err != nil {
			return nil, fmt.Errorf("read the profile of %s: %w", code, err)
		}
	case fault.KindOf(err) != fault.NotFound:
		return nil, err
	case lookupErr != nil:
		return nil, lookupErr
	}
	c := &customer{
		admin: a, code: code, profile: profile,
		deviceIDs: map[string]bool{}, deviceNames: map[string]bool{}, searchNames: map[string]bool{},
		ownsSiteLabel: map[string]bool{}, othersSiteLabels: map[string]bool{},
	}
	log := c.log()
	c.loadMembers(log)
	c.loadSites(log)
	if err := c.loadSources(ctx); err != nil {
		return nil, err
	}
	if err := c.loadSearches(ctx); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *customer) loadMembers(log *trust.Log) {
	for d := range log.Devices() {
		if !c.hasLabel(d.Customer) {
			continue
		}
		c.members = append(c.members, d)
		c.deviceIDs[d.ID.String()] = true
		// The name of a revoked member may have gone to another machine.
		if current, taken := log.DeviceByName(d.Name); !taken || current.ID == d.ID {
			c.deviceNames[d.Name] = true
		}
	}
}

// loadSites decides who owns the sites of the customer's members. A site is the customer's if it has
// their gateway, or if it has neither another customer's machine nor the provider's gateway.
func (c *customer) loadSites(log *trust.Log) {
	usedByOthers := map[string]bool{}
	for d := range log.Devices() {
		if d.Revoked || c.hasLabel(d.Customer) {
			continue
		}
		if short := identity.ShortSite(d.Site, d.Customer); short != d.Site {
			c.othersSiteLabels[trust.SiteLabel(short)] = true
		}
		if d.Customer != "" || d.IsGateway() {
			usedByOthers[trust.SiteLabel(d.Site)] = true
		}
	}
	for _, d := range c.members {
		site := trust.SiteLabel(d.Site)
		isGateway := d.IsGateway() && !d.Revoked
		owned := site != "" && (isGateway || !usedByOthers[site])
		c.ownsSiteLabel[site] = c.ownsSiteLabel[site] || owned
	}
}

// loadSources finds the sources that have the customer's label, or that have no label and are at one of
// the customer's sites.
func (c *customer) loadSources(ctx context.Context) error {
	versions, err := c.documents.List(ctx, document.Source)
	if err != nil {
		return err
	}
	for _, v := range versions {
		source := &agentlessv1.Source{}
		if err := proto.Unmarshal(v.GetBody(), source); err != nil {
			continue
		}
		unlabelledAtOwnSite := source.GetCustomer() == "" && c.ownsSite(source.GetSite())
		if c.hasLabel(source.GetCustomer()) || unlabelledAtOwnSite {
			c.sources = append(c.sources, source)
			c.deviceIDs[source.GetId()] = true
			c.deviceNames[source.GetName()] = true
		}
	}
	return nil
}

func (c *customer) loadSearches(ctx context.Context) error {
	searches, err := c.ownDocuments(ctx, fleet.SearchDocument)
	if err != nil {
		return err
	}
	for _, v := range searches {
		c.searchNames[v.GetName()] = true
	}
	return nil
}

// ownDocuments returns the documents of a kind that name the customer as their owner.
func (c *customer) ownDocuments(ctx context.Context, kind string) ([]*fleetv1.DocumentVersion, error) {
	all, err := c.documents.List(ctx, kind)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(v *fleetv1.DocumentVersion) bool { return v.GetCustomer() != c.code }), nil
}

// hasLabel reports whether a customer's label, as records have it, stands for this customer.
func (c *customer) hasLabel(label string) bool { return identity.CustomerCode(label) == c.code }

// ownsSite reports whether a site is the customer's: by the code at the start of its name, or as loadSites
// has decided.
func (c *customer) ownsSite(name string) bool {
	hasCode := identity.ShortSite(name, c.code) != name
	return hasCode || c.ownsSiteLabel[trust.SiteLabel(name)]
}

// selectsOwnSite reports whether "site:" with that name selects a site of the customer, and no other site.
func (c *customer) selectsOwnSite(name string) bool {
	return c.ownsSite(name) && !c.othersSiteLabels[trust.SiteLabel(name)]
}

// hasDevice reports whether an ID belongs to one of the customer's members or sources, or to a device in
// the device set of such a source.
func (c *customer) hasDevice(id string) bool {
	return c.deviceIDs[id] || c.deviceIDs[fleet.SourceOf(id)]
}

// selectsOnlyOwn reports whether a word of a selector selects nothing but the customer's devices.
func (c *customer) selectsOnlyOwn(word string) bool {
	switch kind, name, _ := strings.Cut(word, ":"); kind {
	case "customer":
		return c.hasLabel(name)
	case "site":
		return c.selectsOwnSite(name)
	}
	// The only expression that is understood here is a conjunction that begins with the customer.
	if strings.HasPrefix(word, fmt.Sprintf("device.customer == %q", c.code)) {
		return !strings.Contains(word, "||") && !strings.Contains(word, "?")
	}
	return c.deviceNames[word] || c.searchNames[word] || c.hasDevice(word)
}
