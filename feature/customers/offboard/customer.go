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

// customer is a customer who is being offboarded. It holds their devices, sites and searches as
// they were when the request arrived.
type customer struct {
	*admin
	code    string
	profile *customerv1.Profile
	// members are the customer's machines, including the revoked ones.
	members []trust.Device
	sources []*agentlessv1.Source
	// deviceIDs has the IDs of the members and sources.
	deviceIDs map[string]bool
	// deviceNames has the names that select those members and sources.
	deviceNames map[string]bool
	// searchNames has the names of the customer's saved searches.
	searchNames map[string]bool
	// ownsSiteLabel maps the label of each site that has a member of the customer to whether the
	// customer owns that site.
	ownsSiteLabel map[string]bool
	// othersSiteLabels has the labels for which the selector "site:LABEL" selects a site of another
	// customer.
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
	// Without a profile the customer exists only if the lookup above has found them.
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

	log := c.trustLog()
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
		if !c.matchesLabel(d.Customer) {
			continue
		}
		c.members = append(c.members, d)
		c.deviceIDs[d.ID.String()] = true
		// A revoked member's name may belong to another machine by now.
		if current, taken := log.DeviceByName(d.Name); !taken || current.ID == d.ID {
			c.deviceNames[d.Name] = true
		}
	}
}

// loadSites decides which of the sites of the customer's members the customer owns. The customer
// owns a site if one of their machines is its gateway. They also own a site that has no machine of
// another customer and no gateway of the provider.
func (c *customer) loadSites(log *trust.Log) {
	usedByOthers := map[string]bool{}
	for d := range log.Devices() {
		if d.Revoked || c.matchesLabel(d.Customer) {
			continue
		}
		// ShortSite removes the customer's code from a site's name. The selector "site:" matches
		// that short name too.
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
		if c.matchesLabel(source.GetCustomer()) || unlabelledAtOwnSite {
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

// matchesLabel reports whether the customer label of a member or source refers to this customer.
func (c *customer) matchesLabel(label string) bool { return identity.CustomerCode(label) == c.code }

// ownsSite reports whether a site is the customer's. It is if its name begins with the customer's
// code, or if loadSites has decided so.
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
		return c.matchesLabel(name)
	case "site":
		return c.selectsOwnSite(name)
	}

	// The only search expression that is recognised is a chain of && whose first condition names
	// the customer.
	if strings.HasPrefix(word, fmt.Sprintf("device.customer == %q", c.code)) {
		return !strings.Contains(word, "||") && !strings.Contains(word, "?")
	}
	return c.deviceNames[word] || c.searchNames[word] || c.hasDevice(word)
}
