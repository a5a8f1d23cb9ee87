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

// cachedAssessment is the result of checking a machine for vulnerabilities, with the inputs from
// which it was computed. It is immutable.
type cachedAssessment struct {
	*vulnerability.Assessment
	feeds *vulnerability.Feeds
	// inventory and packages are the marks of the two lanes at that time.
	inventory, packages *fleetv1.CatalogMark
	// facts holds the few fields of the inventory that affect the assessment. Most changes of an
	// inventory leave them the same.
	facts string
}

// ApplyFeeds replaces the advisories and the imported end-of-support dates. It must not be called
// concurrently.
func (c *Catalog) ApplyFeeds(feeds *vulnerability.Feeds) {
	ends := feeds.SupportEnds()
	c.mu.Lock()
	defer c.mu.Unlock()

	c.feeds = feeds
	c.supportEnds = ends
	for _, m := range c.machines {
		if end := ends.End(m.summary.GetInventory().GetOs()); end != m.summary.GetImportedSupportEnd() {
			c.editSummary(m).ImportedSupportEnd = end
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
	for _, row := range c.currentRoster().GetMachines() {
		name, _ := vulnerability.FeedOf(c.Summary(row.GetId()).GetInventory().GetOs())
		if name != "" && !row.GetPrivate() && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Vulnerabilities implements CatalogService.
func (s service) Vulnerabilities(ctx context.Context, req *fleetv1.VulnerabilitiesRequest) (*fleetv1.VulnerabilityReport, error) {
	select {
	case s.scanSlots <- struct{}{}:
		defer func() { <-s.scanSlots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	scope := s.callerScope(ctx)
	readable := slices.DeleteFunc(req.GetNodes(), func(id string) bool { return !scope.Has(id) })
	return s.ReportVulnerabilities(ctx, readable, req.GetFilter())
}

// ReportVulnerabilities lists the vulnerabilities of the managed members among nodes. It does no
// access checks. It first reassesses the members whose inventory or feed has changed, so the answer
// is current.
func (c *Catalog) ReportVulnerabilities(ctx context.Context, nodes []string, filter *fleetv1.VulnerabilityFilter) (*fleetv1.VulnerabilityReport, error) {
	now := time.Now()
	feeds := c.Feeds()
	accepted := c.activeAcceptances(now)

	var machines []vulnerability.Machine
	seen := map[string]bool{}
	for _, id := range nodes {
		m, row := c.findManagedMember(id)
		if m == nil || seen[id] {
			continue
		}
		seen[id] = true

		if err := ctx.Err(); err != nil {
			return nil, err
		}
		machines = append(machines, vulnerability.Machine{Listed: row, Summary: c.Summary(id), Assessment: c.assessMember(m, id, feeds).Assessment, Accepted: accepted[id]})
	}
	return feeds.Report(machines, filter, now)
}

// findManagedMember is like findMachine, but returns nil for a private machine and for a device
// without an agent.
func (c *Catalog) findManagedMember(id string) (*machine, *fleetv1.Machine) {
	m, row := c.findMachine(id)
	if row.GetPrivate() || row.GetPolled() != nil {
		return nil, nil
	}
	return m, row
}

// openCVEs returns the value of the search field device.cves for a machine.
func (c *Catalog) openCVEs(id string) search.CVEs {
	m, _ := c.findManagedMember(id)
	if m == nil {
		return search.CVEs{}
	}

	now := time.Now()
	machine := vulnerability.Machine{Summary: c.Summary(id), Assessment: c.assessMember(m, id, c.Feeds()).Assessment}
	cves := search.CVEs{Open: machine.Assessment.OpenCVEs(c.activeAcceptances(now)[id])}
	// If the machine cannot be assessed now, the list stays incomplete, and the machine may have
	// any other CVE.
	if machine.UnknownReason(now) == "" {
		cves.Complete = machine.Assessment.CheckedAll()
		cves.MayHave = machine.Assessment.MayMiss
	}
	return cves
}

// assessMember returns a member's current assessment, from the cache if possible. It reads the
// packages only if they, the feeds or the machine's system have changed.
func (c *Catalog) assessMember(m *machine, id string, feeds *vulnerability.Feeds) *cachedAssessment {
	next := &cachedAssessment{feeds: feeds, inventory: c.laneMark(m, fleet.Inventory), packages: c.laneMark(m, fleet.Packages)}
	old := m.assessment.Load()
	samePackages := old != nil && old.feeds == feeds && old.packages == next.packages
	if samePackages && old.inventory == next.inventory {
		return old
	}

	d, err := c.readDevice(id, search.Lists)
	next.facts = assessedFacts(d.Inventory)
	switch {
	// The error is handled below.
	case err != nil:
	case samePackages && old.facts == next.facts:
		next.Assessment = old.Assessment
	case !feeds.HasAdvisories(): // without advisories, the packages need not be read
		next.Assessment = feeds.Assess(d.Inventory)
	default:
		d, err = c.readDevice(id, search.Packages)
		next.Assessment = feeds.Assess(d.Inventory)
	}

	if err != nil {
		c.log.Warn("an inventory could not be read", "node", id, "err", err)
		next.Assessment = &vulnerability.Assessment{UnknownReason: "this controller cannot read its inventory"}
		return next
	}
	m.assessment.Store(next)
	return next
}

// assessedFacts joins the fields of an inventory that affect its assessment, apart from the
// packages.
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

// acceptanceIndex holds the accepted risks of one roster. It is immutable once it is built.
type acceptanceIndex struct {
	// byNode is keyed by NodeID, and then by CVE.
	byNode map[string]map[string]*vulnerability.Acceptance
	roster *fleet.Roster
	// validUntil is when the first acceptance expires, in Unix milliseconds. It is 0 if there are
	// none.
	validUntil int64
}

// activeAcceptances returns the accepted risks that are in force, by NodeID and then by CVE. It
// caches the result until the roster changes or an acceptance expires.
func (c *Catalog) activeAcceptances(now time.Time) map[string]map[string]*vulnerability.Acceptance {
	roster := c.currentRoster()
	if cached := c.acceptanceCache.Load(); cached != nil && cached.roster == roster && (cached.validUntil == 0 || now.UnixMilli() < cached.validUntil) {
		return cached.byNode
	}

	index := &acceptanceIndex{byNode: map[string]map[string]*vulnerability.Acceptance{}, roster: roster}
	for _, document := range roster.DocumentsOfKind(fleet.AcceptanceDocument) {
		var body fleetv1.Acceptance
		if proto.Unmarshal(document.GetBody(), &body) == nil && body.GetUntil() > now.UnixMilli() {
			index.addAcceptance(document, &body)
		}
	}
	c.acceptanceCache.Store(index)
	return index.byNode
}

// addAcceptance enters an acceptance for each machine that it lists. It skips machines that do not
// belong to the document's customer.
func (index *acceptanceIndex) addAcceptance(document *fleetv1.Document, body *fleetv1.Acceptance) {
	if index.validUntil == 0 || body.GetUntil() < index.validUntil {
		index.validUntil = body.GetUntil()
	}

	acceptance := &vulnerability.Acceptance{Until: body.GetUntil(), Reason: SanitiseText(body.GetReason()), Author: document.GetAuthor()}
	for _, id := range body.GetMachines() {
		row := index.roster.Machine(id)
		if row == nil || identity.CustomerCode(row.GetCustomer()) != document.GetCustomer() {
			continue
		}
		if index.byNode[id] == nil {
			index.byNode[id] = map[string]*vulnerability.Acceptance{}
		}
		index.byNode[id][body.GetCve()] = acceptance
	}
}
