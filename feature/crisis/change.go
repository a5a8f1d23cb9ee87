package crisis

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	crisisv1 "warren/api/warren/crisis/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/mesh/identity"
	"warren/node/fault"
)

// These are the limits of a crisis.
const (
	maxReasonBytes   = 256
	maxEssentialJobs = 50
	maxDays          = 90
)

// Change implements CrisisService. It declares, edits or ends a crisis.
func (s service) Change(ctx context.Context, req *crisisv1.ChangeCrisisRequest) (*crisisv1.Crisis, error) {
	c := s.crises
	draft, scope := draftFor(req.GetCustomer())
	writer, err := c.documents.NewWriter(ctx, draft)
	if err != nil {
		return nil, err
	}

	stored, err := c.documents.Read(ctx, draft.Kind, &draft.Name)
	if err != nil {
		return nil, err
	}
	// old is the crisis that is in force, or nil if there is none.
	old := stored.InForce()

	// A new crisis for one customer needs a valid customer.
	if old == nil && draft.Customer != document.EveryCustomer {
		if _, err := c.documents.CustomerFor(ctx, &draft.Customer, nil); err != nil {
			return nil, err
		}
	}
	// A request that ends a crisis, or only changes which jobs are essential, needs an existing
	// crisis.
	onlyEditsLists := req.GetReason() == "" && req.GetUntil() == 0 && len(req.GetEssential())+len(req.GetHeld()) > 0
	if old == nil && (req.GetEnd() || onlyEditsLists) {
		return nil, fault.New(fault.NotFound, "there is no crisis for %s", scope).Try("warren crisis").Says(fault.Gone)
	}

	// Build the new version. The response describes that version, or the old one if the crisis
	// ends.
	described := old
	writer.Draft.Deleted = req.GetEnd()
	if !req.GetEnd() {
		declaration, err := c.applyRequest(ctx, declarationOf(old), req, stored.Now)
		if err != nil {
			return nil, err
		}
		if writer.Draft.Body, err = proto.Marshal(declaration); err != nil {
			return nil, err
		}
		writer.Draft.Expires = time.UnixMilli(declaration.GetUntil())
		described = &fleetv1.DocumentVersion{Customer: draft.Customer, Author: writer.Author.Name, Body: writer.Draft.Body, Expires: declaration.GetUntil()}
	}
	out, err := c.describeCrisis(ctx, described)
	if err != nil {
		return nil, err
	}

	// The write fails if somebody else has changed the crisis since it was read.
	writer.IfRevision = new(old.GetRevision())
	writer.DryRun = req.GetDryRun()
	if _, err := writer.Write(ctx); err != nil {
		return nil, err
	}
	_, _ = s.List(ctx, nil) // updates the remembered list
	return out, nil
}

// draftFor returns an empty draft of a customer's crisis document, or of the document for
// everybody. scope names that customer, or "everybody", for use in messages.
//
// The hash in a customer's document name keeps it distinct from the name for everybody, and from
// that of another customer whose long code begins the same way.
func draftFor(customer string) (d document.Draft, scope string) {
	if customer == "" || customer == document.EveryCustomer {
		return document.Draft{Kind: document.Crisis, Name: "everybody", Customer: document.EveryCustomer}, "everybody"
	}
	// A label without a code is kept as it is, and matches no customer.
	code := cmp.Or(identity.CustomerCode(customer), customer)
	name := fmt.Sprintf("of-%.50s-%.4x", identity.CustomerCode(customer), sha256.Sum256([]byte(code)))
	return document.Draft{Kind: document.Crisis, Name: name, Customer: code}, code
}

// applyRequest applies req to the declaration d, and returns d. For a new crisis, d is empty.
func (c *crises) applyRequest(ctx context.Context, d *crisisv1.Declaration, req *crisisv1.ChangeCrisisRequest, now time.Time) (*crisisv1.Declaration, error) {
	d.Reason, d.Until = cmp.Or(strings.TrimSpace(req.GetReason()), d.GetReason()), cmp.Or(req.GetUntil(), d.GetUntil())
	d.Started = cmp.Or(d.GetStarted(), now.UnixMilli())

	tooMany := fault.New(fault.Invalid, "a crisis may have at most %d essential jobs", maxEssentialJobs).Try("warren crisis hold JOB, for those that are done")
	switch {
	case d.GetReason() == "" || d.GetUntil() == 0:
		return nil, fault.New(fault.Invalid, "a crisis needs a reason and an end").Try("--reason TEXT --until 48h")
	case !identity.ValidText(d.GetReason(), maxReasonBytes):
		return nil, fault.New(fault.Invalid, "a reason is one line of at most %d bytes", maxReasonBytes).Try("a shorter one").
			Says(fault.ReasonTooLong, strconv.Itoa(maxReasonBytes))
	case d.GetUntil() <= now.UnixMilli() || d.GetUntil() > now.AddDate(0, 0, maxDays).UnixMilli():
		return nil, fault.New(fault.Invalid, "a crisis has to end within the next %d days", maxDays).Try("another --until; it can be extended later").
			Says(fault.TooFarAhead, strconv.Itoa(maxDays))
	case len(req.GetEssential())+len(req.GetHeld()) > maxEssentialJobs:
		return nil, tooMany
	}

	// essential maps a job's ID to its deadline in Unix milliseconds. Jobs that are to be held back
	// are removed first, and then the new essential jobs are added.
	essential := map[string]int64{}
	maps.Copy(essential, d.GetEssential())
	for _, nameOrID := range req.GetHeld() {
		// If the job cannot be found, the text is tried as an ID, so that a job that is no longer
		// stored can still be removed.
		if j, err := c.jobs.Stored(ctx, nameOrID); err == nil {
			nameOrID = j.GetId()
		}
		if _, listed := essential[nameOrID]; !listed {
			return nil, fault.New(fault.NotFound, "this crisis has no essential job %.70q", nameOrID).Try("warren crisis")
		}
		delete(essential, nameOrID)
	}

	for nameOrID, deadline := range req.GetEssential() {
		j, err := c.jobs.Stored(ctx, nameOrID)
		if err != nil {
			return nil, err
		}
		if deadline != 0 && deadline <= now.UnixMilli() {
			return nil, fault.New(fault.Invalid, "the deadline is in the past").Try("a later --by").Says(fault.TimePassed)
		}
		// Without a new deadline, a job keeps the one that it has, or else gets the end of the
		// crisis.
		essential[j.GetId()] = cmp.Or(deadline, essential[j.GetId()], d.GetUntil())
	}

	d.Essential = essential
	if len(essential) > maxEssentialJobs {
		return nil, tooMany
	}
	return d, nil
}
