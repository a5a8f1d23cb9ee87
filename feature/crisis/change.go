package crisis

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	crisisv1 "warren/api/warren/crisis/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Limits of a crisis. The reason is in bytes.
const (
	maxReason    = 256
	maxEssential = 50
	maxDays      = 90
)

// Change implements CrisisService.
func (s service) Change(ctx context.Context, req *crisisv1.ChangeCrisisRequest) (*crisisv1.Crisis, error) {
	c := s.crises
	draft, whose := draftFor(req.GetCustomer())
	w, err := c.documents.NewWriter(ctx, draft)
	if err != nil {
		return nil, err
	}
	stored, err := c.documents.Read(ctx, draft.Kind, &draft.Name)
	if err != nil {
		return nil, err
	}
	old := stored.InForce()
	if old == nil && draft.Customer != document.EveryCustomer {
		if _, err := c.documents.CustomerFor(ctx, &draft.Customer, nil); err != nil {
			return nil, err
		}
	}
	onlyEditsLists := req.GetReason() == "" && req.GetUntil() == 0 && len(req.GetEssential())+len(req.GetHeld()) > 0
	if old == nil && (req.GetEnd() || onlyEditsLists) {
		return nil, fault.New(fault.NotFound, "there is no crisis for %s", whose).Try("warren crisis")
	}
	shown := old
	w.Draft.Deleted = req.GetEnd()
	if !req.GetEnd() {
		d, err := c.changed(ctx, declarationOf(old), req, stored.Now)
		if err != nil {
			return nil, err
		}
		if w.Draft.Body, err = proto.Marshal(d); err != nil {
			return nil, err
		}
		w.Draft.Expires = time.UnixMilli(d.GetUntil())
		shown = &fleetv1.DocumentVersion{Customer: draft.Customer, Author: w.Author.Name, Body: w.Draft.Body, Expires: d.GetUntil()}
	}
	out, err := c.describe(ctx, shown)
	if err != nil {
		return nil, err
	}
	w.IfRevision = new(old.GetRevision())
	w.DryRun = req.GetDryRun()
	if _, err := w.Write(ctx); err != nil {
		return nil, err
	}
	_, _ = s.List(ctx, nil) // which remembers the change
	return out, nil
}

// draftFor also says for people whose the crisis is. The hash keeps a customer's name apart
// from everybody's, and from that of another long code.
func draftFor(customer string) (d document.Draft, whose string) {
	if customer == "" || customer == document.EveryCustomer {
		return document.Draft{Kind: document.Crisis, Name: "everybody", Customer: document.EveryCustomer}, "everybody"
	}
	code := cmp.Or(identity.CustomerCode(customer), customer) // which no customer has
	name := fmt.Sprintf("of-%.50s-%.4x", identity.CustomerCode(customer), sha256.Sum256([]byte(code)))
	return document.Draft{Kind: document.Crisis, Name: name, Customer: code}, code
}

// changed applies a request to a declaration, which is empty for a new crisis.
func (c *crises) changed(ctx context.Context, d *crisisv1.Declaration, req *crisisv1.ChangeCrisisRequest, now time.Time) (*crisisv1.Declaration, error) {
	d.Reason, d.Until = cmp.Or(strings.TrimSpace(req.GetReason()), d.GetReason()), cmp.Or(req.GetUntil(), d.GetUntil())
	d.Started = cmp.Or(d.GetStarted(), now.UnixMilli())
	tooMany := fault.New(fault.Invalid, "a crisis may have at most %d essential jobs", maxEssential).Try("warren crisis hold JOB, for those that are done")
	switch {
	case d.GetReason() == "" || d.GetUntil() == 0:
		return nil, fault.New(fault.Invalid, "a crisis needs a reason and an end").Try("--reason TEXT --until 48h")
	case !identity.ValidText(d.GetReason(), maxReason):
		return nil, fault.New(fault.Invalid, "a reason is one line of at most %d bytes", maxReason).Try("a shorter one")
	case d.GetUntil() <= now.UnixMilli() || d.GetUntil() > now.AddDate(0, 0, maxDays).UnixMilli():
		return nil, fault.New(fault.Invalid, "a crisis has to end within the next %d days", maxDays).Try("another --until; it can be extended later")
	case len(req.GetEssential())+len(req.GetHeld()) > maxEssential:
		return nil, tooMany
	}
	essential := map[string]int64{}
	maps.Copy(essential, d.GetEssential())
	for _, word := range req.GetHeld() {
		if j, err := c.jobs.Stored(ctx, word); err == nil {
			word = j.GetId()
		}
		if _, listed := essential[word]; !listed {
			return nil, fault.New(fault.NotFound, "this crisis has no essential job %.70q", word).Try("warren crisis")
		}
		delete(essential, word)
	}
	for word, deadline := range req.GetEssential() {
		j, err := c.jobs.Stored(ctx, word)
		if err != nil {
			return nil, err
		}
		if deadline != 0 && deadline <= now.UnixMilli() {
			return nil, fault.New(fault.Invalid, "the deadline is in the past").Try("a later --by")
		}
		essential[j.GetId()] = cmp.Or(deadline, essential[j.GetId()], d.GetUntil())
	}
	d.Essential = essential
	if len(essential) > maxEssential {
		return nil, tooMany
	}
	return d, nil
}
