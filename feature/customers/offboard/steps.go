package offboard

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/policy"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/records"
	"warren/node/view"
)

// invites also turns down the machines that wait with one, which would keep their places.
func (c *customer) invites(ctx context.Context, s *step) error {
	ledger, err := c.records.Proposer.Ledger(ctx)
	if err != nil {
		return err
	}
	log, theirs := c.log(), map[string]invite.Invite{}
	for _, signed := range ledger.GetInvites() {
		inv, err := invite.Read(signed, log.Mesh())
		if err != nil || !c.is(inv.Customer) {
			continue
		}
		theirs[string(inv.ID[:])] = inv
		if !log.InviteRevoked(inv.ID[:]) && mayAdmit(inv, log) {
			id := hex.EncodeToString(inv.ID[:])
			s.add(&item{Kind: "invite", Name: id, Id: id}, func(ctx context.Context) error {
				_, err := c.needs.Invites.Revoke(ctx, &warrenv1.RevokeInviteRequest{Id: id})
				return err
			})
		}
	}
	for _, stored := range ledger.GetClaims() {
		var m warrenv1.Claim
		if stored.GetState() != warrenv1.ClaimState_CLAIM_STATE_PENDING || identity.Decode(stored.GetClaim(), identity.TypeClaim, &m) != nil {
			continue
		}
		if inv, ok := theirs[string(m.GetInvite())]; ok {
			node := identity.NodeIDOf(m.GetNode())
			s.add(&item{Kind: "claim", Name: m.GetName(), Id: node.String()}, func(ctx context.Context) error {
				rejection, err := state.SignRejection(inv.Mesh, inv.ID, node, time.Now(), c.key)
				if err == nil {
					_, err = c.records.Propose(ctx, &warrenv1.ClaimRejected{Rejection: rejection})
				}
				return err
			})
		}
	}
	return nil
}

// mayAdmit is false for an invite whose uses have all become members, and for one that has
// expired by any clock.
func mayAdmit(inv invite.Invite, log *trust.Log) bool {
	spent := inv.Uses > 0 && len(log.InviteUses(inv.ID[:])) >= inv.Uses
	return !spent && !errors.Is(inv.At(time.Now().Add(-24*time.Hour)), invite.ErrExpired)
}

func (c *customer) jobs(ctx context.Context, s *step) error {
	all, err := c.standingJobs(ctx)
	if err != nil {
		return err
	}
	for _, j := range all {
		var sh share
		scope := j.GetScope()
		if len(scope) == 0 {
			got, err := c.needs.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: j.GetId()})
			if err != nil {
				return err
			}
			var targets []string
			for _, r := range got.GetResults() {
				if code := r.GetCustomer(); code != "" { // whoever has the machine now
					sh.count([]string{code}, c.is)
				} else {
					targets = append(targets, r.GetNode())
				}
			}
			sh.count(c.withoutFormer(targets), c.hasDevice)
		} else if filter, ok := strings.CutPrefix(scope[len(scope)-1], "where "); ok && c.confines(filter) {
			sh = share{1, 1}
		} else {
			sh.count(scope, c.confines)
		}
		s.addUnlessShared(sh, jobItem(j), func(ctx context.Context) error { return c.cancel(ctx, j) })
	}
	return nil
}

// withoutFormer leaves out the IDs of others' machines that are revoked.
func (c *customer) withoutFormer(ids []string) []string {
	log := c.log()
	return slices.DeleteFunc(ids, func(id string) bool {
		node, err := identity.ParseNodeID(id)
		return err == nil && !c.ids[id] && log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_NODE, node[:])
	})
}

func (c *customer) silences(ctx context.Context, s *step) error {
	all, err := c.documents.List(ctx, fleet.SilenceDocument)
	for _, v := range all {
		var one fleetv1.Silence
		if proto.Unmarshal(v.GetBody(), &one) != nil {
			continue
		}
		sh := share{all: len(one.GetTags())}
		sh.count(c.withoutFormer(one.GetMachines()), c.hasDevice)
		sh.count(one.GetSites(), c.selectsOwnSite)
		sh.count(one.GetCustomers(), c.is)
		s.addUnlessShared(sh, c.silenceItem(ctx, v, &one), c.documents.Deleting(v))
	}
	return err
}

// reports takes the customer out of a schedule that covers others too, which would fail on a
// word that names nothing.
func (c *customer) reports(ctx context.Context, s *step) error {
	all, err := c.documents.List(ctx, fleet.ReportDocument)
	for _, v := range all {
		schedule := &fleetv1.ReportSchedule{}
		if proto.Unmarshal(v.GetBody(), schedule) != nil || !slices.ContainsFunc(schedule.GetSelector(), c.confines) {
			continue
		}
		it := &item{Kind: "report", Name: v.GetName()}
		schedule.Selector = slices.DeleteFunc(schedule.Selector, c.confines)
		if len(schedule.GetSelector()) == 0 {
			s.add(it, c.documents.Deleting(v))
			continue
		}
		it.Note = "shared"
		s.add(it, func(ctx context.Context) (err error) {
			if v.Body, err = proto.Marshal(schedule); err != nil {
				return err
			}
			return c.documents.SignAnew(ctx, v)
		})
	}
	return err
}

func (c *customer) polled(_ context.Context, s *step) error {
	for _, source := range c.sources {
		s.add(&item{Kind: "source", Name: source.GetName(), Id: source.GetId()}, func(ctx context.Context) error {
			_, err := c.needs.Sources.Remove(ctx, &agentlessv1.RemoveRequest{Name: source.GetName()})
			return err
		})
	}
	return nil
}

// networks are the routes, hosts and exits of their sites, which go in one change.
func (c *customer) networks(_ context.Context, s *step) error {
	var changes []*warrenv1.SiteChange
	for _, site := range c.log().Sites() {
		if !c.hasSite(site.Name) {
			continue
		}
		change := &warrenv1.SiteChange{Site: site.Name, RemoveExit: site.Exit != nil}
		add := func(kind, name string) {
			s.add(&item{Kind: kind, Name: name, Id: site.Label, Detail: identity.ShortSite(site.Name, c.code)}, nil)
		}
		for _, r := range site.Routes {
			change.RemoveRoutes = append(change.RemoveRoutes, r.Prefix.String())
			add("route", r.Prefix.String())
		}
		for _, h := range site.Hosts {
			change.RemoveHosts = append(change.RemoveHosts, h.Name)
			add("host", h.Name)
		}
		if site.Exit != nil {
			add("exit", site.Exit.Name)
		}
		changes = append(changes, change)
	}
	s.ends = append(s.ends, func(ctx context.Context) error {
		_, err := c.records.Amend(ctx, c.key, func(view.Now) (records.Amendment, error) { return records.Amendment{Sites: changes}, nil })
		return err
	})
	return nil
}

func (c *customer) machines(_ context.Context, s *step) error {
	all := c.revocable(c.members, s)
	s.ends = append(s.ends, func(ctx context.Context) error {
		entered, err := c.revoke(ctx, all, "the customer was offboarded")
		if err == nil && !entered {
			return fault.New(fault.Unavailable, "no controller has recorded the revocations yet").Try("warren customers offboard %s once one answers", c.code)
		}
		return err
	})
	return nil
}

// own are the documents of a kind that say that they are the customer's.
func (c *customer) own(ctx context.Context, kind string) ([]*fleetv1.DocumentVersion, error) {
	all, err := c.documents.List(ctx, kind)
	return slices.DeleteFunc(all, func(v *fleetv1.DocumentVersion) bool { return v.GetCustomer() != c.code }), err
}

// library is their scripts and saved searches.
func (c *customer) library(ctx context.Context, s *step) error {
	for _, kind := range []string{fleet.ScriptDocument, fleet.SearchDocument} {
		all, err := c.own(ctx, kind)
		if err != nil {
			return err
		}
		for _, v := range all {
			s.add(&item{Kind: kind, Name: v.GetName()}, c.documents.Deleting(v))
		}
	}
	return nil
}

// grants takes the customer and their own technicians out of the policy.
func (c *customer) grants(_ context.Context, s *step) error {
	now := c.view.Now()
	text, err := policy.RemoveCustomer(now.PolicyText, c.code, c.words(now.Log)...)
	for _, t := range now.Log.Technicians() {
		bearer, taken := now.Log.TechnicianByName(t.Name)
		namesake := taken && !bearer.Revoked && !bearer.Key.Equal(t.Key)
		if err == nil && c.ids[t.Node.String()] && (t.Revoked || !t.Admin && c.spared(t.Node) == "") && !namesake {
			text, err = policy.RemoveTechnician(text, t.Name)
		}
	}
	if err != nil {
		return fault.New(fault.Conflict, "the policy in force cannot be edited: %w", err).Try("warren policy show")
	}
	if !bytes.Equal(text, now.PolicyText) {
		s.add(&item{Kind: "policy", Name: c.code}, func(ctx context.Context) error { return c.apply(ctx, now, text) })
		// A test may need what is removed. That is better known before anything has ended.
		if err := checkPolicy(now, text); err != nil {
			s.left = append(s.left, &item{Kind: "policy", Name: c.code, Error: fault.Of(err).Error()})
		}
	}
	return nil
}

// words are what a policy can call their things by, unless something that stays has the same name.
func (c *customer) words(log *trust.Log) (out []string) {
	theirs := map[string]bool{}
	note := func(word string, is bool) {
		was, seen := theirs[word]
		theirs[word] = is && (was || !seen)
	}
	for d := range log.Devices() {
		if c.ids[d.ID.String()] || !d.Revoked {
			note(d.Name, c.ids[d.ID.String()] && (d.Revoked || c.spared(d.ID) == ""))
		}
	}
	for _, t := range log.Technicians() {
		if !t.Revoked {
			note(t.Name, c.ids[t.Node.String()] && c.spared(t.Node) == "")
		}
	}
	for _, source := range c.sources {
		note(source.GetName(), true)
	}
	for label, is := range c.sites {
		note("site:"+label, is && !c.sharedSites[label])
	}
	for _, site := range log.Sites() {
		is := c.hasSite(site.Name)
		for _, r := range site.Routes {
			note(r.Name, is)
		}
		for _, h := range site.Hosts {
			note(h.Name, is)
		}
		if site.Exit != nil {
			note(site.Exit.Name, is)
		}
	}
	for word, is := range theirs {
		if is {
			out = append(out, word)
		}
	}
	return out
}

// checkPolicy runs the tests of a policy's text.
func checkPolicy(now view.Now, text []byte) error {
	p, err := policy.Parse(text)
	if err == nil {
		members, _ := p.Members(now.Log, time.Now())
		err = p.Check(members)
	}
	if err != nil {
		return fault.New(fault.Invalid, "%w", err)
	}
	return nil
}

// apply replaces the policy that was in force at a moment. PolicyService would refuse to drop a
// customer who still has machines.
func (a *admin) apply(ctx context.Context, was view.Now, text []byte) error {
	if err := checkPolicy(was, text); err != nil {
		return err
	}
	_, revision := was.Log.Policy()
	_, err := a.records.ReplacePolicy(ctx, a.key, text, revision)
	return err
}
