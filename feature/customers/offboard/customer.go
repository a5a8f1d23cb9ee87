package offboard

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
)

// item is one thing that is ended or left.
type item = customerv1.OffboardingItem

// customer is one who is offboarded, as one request finds them.
type customer struct {
	*admin
	code    string
	profile *customerv1.Profile
	// members include those that are revoked.
	members []trust.Device
	sources []*agentlessv1.Source
	// ids are those of members and sources, sites the labels of their sites, and names what a
	// selector calls members and sources.
	ids, sites, names, searches map[string]bool
	// sharedSites are the labels by which "site:" also selects another customer's site.
	sharedSites map[string]bool
}

func (s service) customer(ctx context.Context, word string) (*customer, error) {
	a, err := s.admin(ctx)
	if err != nil {
		return nil, err
	}
	c := &customer{admin: a, ids: map[string]bool{}, names: map[string]bool{}, searches: map[string]bool{}}
	code, unknown := a.records.Customer(ctx, word)
	c.code = cmp.Or(code, identity.CustomerCode(strings.TrimPrefix(word, "customer:"))) // a former customer has only a profile
	if c.code == "" {
		return nil, unknown
	}
	c.profile = &customerv1.Profile{Name: c.code}
	switch v, err := a.documents.Get(ctx, document.Customer, c.code); {
	case err == nil:
		if err := proto.Unmarshal(v.GetBody(), c.profile); err != nil {
			return nil, fmt.Errorf("read the profile of %s: %w", c.code, err)
		}
	case fault.KindOf(err) != fault.NotFound:
		return nil, err
	case unknown != nil:
		return nil, unknown
	}
	c.findMembers()
	return c, c.findDocuments(ctx)
}

func (c *customer) is(label string) bool { return identity.CustomerCode(label) == c.code }

// findMembers also finds the sites: those with their code or their gateway, and those in which
// they have been alone.
func (c *customer) findMembers() {
	log := c.log()
	present := map[string]bool{}
	others := map[string]bool{}
	c.sites, c.sharedSites = map[string]bool{}, map[string]bool{}
	for d := range log.Devices() {
		site := trust.SiteLabel(d.Site)
		if !c.is(d.Customer) {
			if short := identity.ShortSite(d.Site, d.Customer); short != d.Site && !d.Revoked {
				c.sharedSites[trust.SiteLabel(short)] = true
			}
			others[site] = others[site] || !d.Revoked && (d.Customer != "" || d.IsGateway())
			continue
		}
		c.members = append(c.members, d)
		c.ids[d.ID.String()] = true
		present[site] = true
		if bearer, ok := log.DeviceByName(d.Name); !ok || bearer.ID == d.ID {
			c.names[d.Name] = true
		}
		c.sites[site] = c.sites[site] || d.IsGateway() && !d.Revoked
	}
	for site := range present {
		c.sites[site] = site != "" && (c.sites[site] || !others[site])
	}
}

func (c *customer) hasSite(name string) bool {
	return identity.ShortSite(name, c.code) != name || c.sites[trust.SiteLabel(name)]
}

// selectsOwnSite tells whether "site:" with that name selects a site of theirs, and no other.
func (c *customer) selectsOwnSite(name string) bool {
	return c.hasSite(name) && !c.sharedSites[trust.SiteLabel(name)]
}

func (c *customer) findDocuments(ctx context.Context) error {
	sources, err := c.documents.List(ctx, document.Source)
	if err != nil {
		return err
	}
	for _, v := range sources {
		s := &agentlessv1.Source{}
		if proto.Unmarshal(v.GetBody(), s) == nil && (c.is(s.GetCustomer()) || s.GetCustomer() == "" && c.hasSite(s.GetSite())) {
			c.sources = append(c.sources, s)
			c.ids[s.GetId()] = true
			c.names[s.GetName()] = true
		}
	}
	searches, err := c.own(ctx, fleet.SearchDocument)
	for _, v := range searches {
		c.searches[v.GetName()] = true
	}
	return err
}

// hasDevice tells whether an ID is that of a member of theirs, or of a device without an agent.
func (c *customer) hasDevice(id string) bool { return c.ids[id] || c.ids[fleet.SourceOf(id)] }

// confines tells whether a word of a selector stands for nothing but things of theirs.
func (c *customer) confines(word string) bool {
	switch kind, name, _ := strings.Cut(word, ":"); kind {
	case "customer":
		return c.is(name)
	case "site":
		return c.selectsOwnSite(name)
	}
	// Of expressions, only a conjunction that begins with the customer is understood.
	if strings.HasPrefix(word, fmt.Sprintf("device.customer == %q", c.code)) {
		return !strings.Contains(word, "||") && !strings.Contains(word, "?")
	}
	return c.names[word] || c.searches[word] || c.hasDevice(word)
}

// share counts how many of a thing's targets are the customer's.
type share struct{ theirs, all int }

func (s *share) count(list []string, theirs func(string) bool) {
	for _, one := range list {
		s.all++
		if theirs(one) {
			s.theirs++
		}
	}
}

// step is what is left of one kind of thing, and how it is ended.
type step struct {
	items, left []*item
	ends        []func(context.Context) error
}

// add lists an item. end is nil where another's ends it too.
func (s *step) add(it *item, end func(context.Context) error) {
	s.items = append(s.items, it)
	if end != nil {
		s.ends = append(s.ends, end)
	}
}

// addUnlessShared ends what is only the customer's, and leaves what covers others too.
func (s *step) addUnlessShared(sh share, it *item, end func(context.Context) error) {
	if sh.theirs > 0 && sh.theirs == sh.all {
		s.add(it, end)
	} else if sh.theirs > 0 {
		it.Note = "shared"
		s.left = append(s.left, it)
	}
}

// steps are in the order in which things end. Invites come first, so that nothing joins
// meanwhile. The policy is edited while the names in it still stand for something, and members
// come last, since all else is known by them.
func (c *customer) steps() []func(context.Context, *step) error {
	type steps = []func(context.Context, *step) error
	return slices.Concat(
		steps{c.invites, c.jobs, c.silences, c.reports, c.library},
		c.declared(host.WithLibrary),
		c.declared(host.BeforePolicy),
		steps{c.grants},
		c.declared(host.AfterPolicy),
		steps{c.polled, c.networks, c.machines},
	)
}

func (c *customer) answer(s *step) *customerv1.Offboarding {
	return &customerv1.Offboarding{
		Code: c.code, Name: c.profile.GetName(), Offboarding: c.profile.GetOffboarding(), Offboarded: c.profile.GetOffboarded(),
		Items: s.items, Left: s.left, Shown: s.digest(),
	}
}

func (s *step) digest() string {
	var lines []string
	for _, it := range s.items {
		lines = append(lines, fmt.Sprintf("%s %q %q", it.GetKind(), it.GetName(), it.GetId()))
	}
	slices.Sort(lines)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(lines, "\n"))))
}

// isAsShown refuses to end other things than a person has seen.
func (s *step) isAsShown(shown string) error {
	if shown != "" && shown != s.digest() {
		return fault.New(fault.Conflict, "something has come or gone since the preview, so nothing was ended").Try("again")
	}
	return nil
}

// everything is all steps as one.
func (c *customer) everything(ctx context.Context) (*step, error) {
	s := &step{}
	for _, list := range c.steps() {
		if err := list(ctx, s); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Preview implements OffboardingService.
func (s service) Preview(ctx context.Context, req *customerv1.OffboardRequest) (*customerv1.Offboarding, error) {
	c, err := s.customer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	all, err := c.everything(ctx)
	if err != nil {
		return nil, err
	}
	return c.answer(all), nil
}

// End implements OffboardingService.
func (s service) End(ctx context.Context, req *customerv1.OffboardRequest) (*customerv1.Offboarding, error) {
	c, err := s.customer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	if req.GetShown() != "" {
		all, err := c.everything(ctx)
		if err != nil {
			return nil, err
		}
		if err := all.isAsShown(req.GetShown()); err != nil {
			return nil, err
		}
	}
	steps := c.steps()
	for i := req.GetFrom(); int(i) < len(steps); i++ {
		one := &step{}
		if err := steps[i](ctx, one); err != nil {
			return nil, err
		}
		if len(one.items) == 0 {
			continue
		}
		for _, end := range append([]func(context.Context) error{c.begin}, one.ends...) {
			if err := end(ctx); err != nil {
				return nil, err
			}
		}
		out := c.answer(one)
		out.Next = i + 1
		return out, nil
	}
	return c.finish(ctx)
}

// begin marks the customer as being offboarded. A former one of whom something has turned up
// is offboarded anew.
func (c *customer) begin(ctx context.Context) error {
	if c.profile.GetOffboarded() != 0 {
		c.profile.Offboarding, c.profile.Offboarded = 0, 0
	}
	return c.mark(ctx, &c.profile.Offboarding)
}

// finish marks the customer as offboarded, unless something has come meanwhile.
func (c *customer) finish(ctx context.Context) (*customerv1.Offboarding, error) {
	rest, err := c.everything(ctx)
	if err != nil {
		return nil, err
	}
	if len(rest.items) > 0 {
		return nil, fault.New(fault.Conflict, "%s %q has not ended yet", rest.items[0].GetKind(), rest.items[0].GetName()).Try("warren customers offboard %s", c.code)
	}
	// This also erases what no step has listed, because only a controller that is down has it.
	c.profile.Erased = max(c.profile.GetErased(), time.Now().UnixMilli())
	if err := c.mark(ctx, &c.profile.Offboarded); err != nil {
		return nil, err
	}
	return c.answer(rest), nil
}

// mark signs the profile with one of its times set, unless it is.
func (c *customer) mark(ctx context.Context, at *int64) error {
	if *at != 0 {
		return nil
	}
	*at = time.Now().UnixMilli()
	return c.saveProfile(ctx)
}

// erase has the controllers erase what they keep of the customer outside Raft, up to now.
func (c *customer) erase(ctx context.Context) error {
	c.profile.Erased = max(c.profile.GetErased(), time.Now().UnixMilli())
	return c.saveProfile(ctx)
}

func (c *customer) saveProfile(ctx context.Context) error {
	body, err := proto.Marshal(c.profile)
	if err == nil {
		_, err = c.documents.Write(ctx, document.Draft{Kind: document.Customer, Name: c.code, Customer: c.code, Body: body})
	}
	return err
}
