package catalog

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/search"
	"warren/fleet/vulnerability"
	"warren/mesh/identity"
)

// assessed is a machine's assessment, with what it was made of. It is immutable.
type assessed struct {
	*vulnerability.Assessment
	feeds               *vulnerability.Feeds
	inventory, packages *fleetv1.CatalogMark
	// facts is what counts of the inventory, most of whose changes do not.
	facts string
}

// ApplyFeeds replaces the advisories and the imported ends of support. One goroutine calls it at a time.
func (c *Catalog) ApplyFeeds(feeds *vulnerability.Feeds) {
	ends := feeds.SupportEnds()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.feeds = feeds
	c.supportEnds = ends
	for _, m := range c.machines {
		if end := ends.End(m.summary.GetInventory().GetOs()); end != m.summary.GetImportedSupportEnd() {
			c.revise(m).ImportedSupportEnd = end
		}
	}
}

// Feeds returns the advisories in force.
func (c *Catalog) Feeds() *vulnerability.Feeds {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.feeds
}

// FeedsInUse returns the names of the feeds that the managed members' systems need, sorted.
func (c *Catalog) FeedsInUse() (names []string) {
	for _, listed := range c.currentRoster().GetMachines() {
		name, _ := vulnerability.FeedOf(c.Summary(listed.GetId()).GetInventory().GetOs())
		if name != "" && !listed.GetPrivate() && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Vulnerabilities implements CatalogService.
func (s service) Vulnerabilities(ctx context.Context, req *fleetv1.VulnerabilitiesRequest) (*fleetv1.VulnerabilityReport, error) {
	select {
	case s.scans <- struct{}{}:
		defer func() { <-s.scans }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	scope := s.scope(ctx)
	readable := slices.DeleteFunc(req.GetNodes(), func(id string) bool { return !scope.Has(id) })
	return s.ReportVulnerabilities(ctx, readable, req.GetFilter())
}

// ReportVulnerabilities lists the findings of the managed members among some machines, without asking who may
// read them. It first assesses those whose inventory or feed has changed, so the answer is current.
func (c *Catalog) ReportVulnerabilities(ctx context.Context, nodes []string, filter *fleetv1.VulnerabilityFilter) (*fleetv1.VulnerabilityReport, error) {
	now := time.Now()
	feeds := c.Feeds()
	accepted := c.acceptances(now)
	var machines []vulnerability.Machine
	seen := map[string]bool{}
	for _, id := range nodes {
		m, listed := c.managedMember(id)
		if m == nil || seen[id] {
			continue
		}
		seen[id] = true

		if err := ctx.Err(); err != nil {
			return nil, err
		}
		machines = append(machines, vulnerability.Machine{Listed: listed, Summary: c.Summary(id), Assessment: c.assess(m, id, feeds).Assessment, Accepted: accepted[id]})
	}
	return feeds.Report(machines, filter, now)
}

// managedMember is like member, but gives nil for a private machine and a device without an agent.
func (c *Catalog) managedMember(id string) (*machine, *fleetv1.Machine) {
	m, listed := c.member(id)
	if listed.GetPrivate() || listed.GetPolled() != nil {
		return nil, nil
	}
	return m, listed
}

// openCVEs returns what the search field device.cves has for a machine.
func (c *Catalog) openCVEs(id string) search.CVEs {
	m, _ := c.managedMember(id)
	if m == nil {
		return search.CVEs{}
	}

	now := time.Now()
	machine := vulnerability.Machine{Summary: c.Summary(id), Assessment: c.assess(m, id, c.Feeds()).Assessment}
	cves := search.CVEs{Open: machine.Assessment.OpenCVEs(c.acceptances(now)[id])}
	if machine.Doubt(now) == "" {
		cves.Complete = machine.Assessment.CheckedAll()
		cves.MayHave = machine.Assessment.MayMiss
	}
	return cves
}

// assess returns a member's current assessment. It reads the packages only if they, the feeds or the
// machine's system have changed.
func (c *Catalog) assess(m *machine, id string, feeds *vulnerability.Feeds) *assessed {
	next := &assessed{feeds: feeds, inventory: c.mark(m, fleet.Inventory), packages: c.mark(m, fleet.Packages)}
	old := m.assessed.Load()
	samePackages := old != nil && old.feeds == feeds && old.packages == next.packages
	if samePackages && old.inventory == next.inventory {
		return old
	}

	d, err := c.device(id, search.Lists)
	next.facts = assessedFacts(d.Inventory)
	switch {
	case err != nil:
	case samePackages && old.facts == next.facts:
		next.Assessment = old.Assessment
	case !feeds.HasAdvisories(): // then the packages need not be read
		next.Assessment = feeds.Assess(d.Inventory)
	default:
		d, err = c.device(id, search.Packages)
		next.Assessment = feeds.Assess(d.Inventory)
	}

	if err != nil {
		c.log.Warn("an inventory could not be read", "node", id, "err", err)
		next.Assessment = &vulnerability.Assessment{Doubt: "this controller cannot read its inventory"}
		return next
	}
	m.assessed.Store(next)
	return next
}

func assessedFacts(inventory *fleetv1.Inventory) string {
	system := inventory.GetOs()
	facts := []string{system.GetName(), system.GetVersion(), system.GetPrettyName(), system.GetKernel(), system.GetArch()}
	for _, unread := range inventory.GetUnread() {
		if unread.GetSection() == string(fleet.Packages) {
			facts = append(facts, unread.GetCause(), unread.GetReason())
		}
	}
	return strings.Join(append(facts, inventory.GetUpdates().GetHeldSecurity()...), "\n")
}

// acceptanceIndex has the acceptances of a roster by NodeID and CVE. It is immutable.
type acceptanceIndex struct {
	byNode map[string]map[string]*vulnerability.Acceptance
	roster *fleet.Roster
	// validUntil is when the first of them ends, in Unix milliseconds. It is 0 without any.
	validUntil int64
}

// acceptances returns those in force, by NodeID and CVE.
func (c *Catalog) acceptances(now time.Time) map[string]map[string]*vulnerability.Acceptance {
	roster := c.currentRoster()
	if held := c.accepted.Load(); held != nil && held.roster == roster && (held.validUntil == 0 || now.UnixMilli() < held.validUntil) {
		return held.byNode
	}

	index := &acceptanceIndex{byNode: map[string]map[string]*vulnerability.Acceptance{}, roster: roster}
	for _, document := range roster.OfKind(fleet.AcceptanceDocument) {
		var body fleetv1.Acceptance
		if proto.Unmarshal(document.GetBody(), &body) == nil && body.GetUntil() > now.UnixMilli() {
			index.add(document, &body)
		}
	}
	c.accepted.Store(index)
	return index.byNode
}

// add takes an acceptance for those of its machines that belong to its document's customer.
func (index *acceptanceIndex) add(document *fleetv1.Document, body *fleetv1.Acceptance) {
	if index.validUntil == 0 || body.GetUntil() < index.validUntil {
		index.validUntil = body.GetUntil()
	}

	acceptance := &vulnerability.Acceptance{Until: body.GetUntil(), Reason: Text(body.GetReason()), Author: document.GetAuthor()}
	for _, id := range body.GetMachines() {
		listed := index.roster.Machine(id)
		if listed == nil || identity.CustomerCode(listed.GetCustomer()) != document.GetCustomer() {
			continue
		}
		if index.byNode[id] == nil {
			index.byNode[id] = map[string]*vulnerability.Acceptance{}
		}
		index.byNode[id][body.GetCve()] = acceptance
	}
}
