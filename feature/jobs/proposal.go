package jobs

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/fleet/job"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
)

// The states of a proposal.
const (
	proposalOpen     = "open"
	proposalApproved = "approved"
	proposalRejected = "rejected"
	proposalExpired  = "expired"
)

// proposalService implements ProposalService. consensus/document has the rules that controllers enforce.
type proposalService struct{ jobs *Jobs }

// proposal is a job that its author asks somebody else to approve and sign. It is stored as two
// documents, which have been verified: the request, and the decision on it.
type proposal struct {
	*jobv1.ProposedJob
	request *fleetv1.DocumentVersion
	// decisionDoc is the decision's document, and decision is its decoded body. Both are nil until
	// somebody has decided.
	decisionDoc *fleetv1.DocumentVersion
	decision    *jobv1.ProposalDecision
	// readAt is the controller's time when the proposal was read.
	readAt time.Time
}

// digest returns a hash of the proposal's ID, author, customer and content.
func (p proposal) digest() []byte {
	r := p.request
	sum := sha256.Sum256(fmt.Appendf(nil, "warren request %q %x %q %x", r.GetName(), r.GetAuthorKey(), r.GetCustomer(), sha256.Sum256(r.GetBody())))
	return sum[:]
}

func (p proposal) openUntil() time.Time {
	return time.UnixMilli(p.request.GetTime()).Add(document.RequestOpenFor)
}

func (p proposal) state() string {
	switch {
	case p.decision.GetJob() != "":
		return proposalApproved
	case p.decision != nil:
		return proposalRejected
	case p.readAt.Before(p.openUntil()):
		return proposalOpen
	}
	return proposalExpired
}

// readProposals returns the proposals that the caller may read and that are at most maxAge old. A
// maxAge of 0 means any age. hiddenIDs lists the proposals that the caller may not read, but whose
// customer the caller sees.
func (js *Jobs) readProposals(ctx context.Context, maxAge time.Duration) (all []proposal, hiddenIDs []string, _ error) {
	requests, err := js.documents.ReadRecent(ctx, document.Request, maxAge)
	if err != nil || len(requests.Versions) == 0 {
		return nil, requests.TakenNames, err
	}
	decisions, err := js.documents.ReadRecent(ctx, document.RequestDecision, maxAge)
	if err != nil {
		return nil, nil, err
	}

	decisionByName := map[string]*fleetv1.DocumentVersion{}
	for _, v := range decisions.Versions {
		decisionByName[v.GetName()] = v
	}
	for _, v := range requests.Versions {
		p, err := decodeProposal(v, decisionByName[v.GetName()], requests.Now)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, p)
	}
	return all, requests.TakenNames, nil
}

// readProposal returns the proposal with the given full ID. If the caller can see no such proposal,
// p.request is nil, and hidden reports whether the proposal exists all the same.
func (js *Jobs) readProposal(ctx context.Context, id string) (p proposal, hidden bool, _ error) {
	request, err := js.documents.Read(ctx, document.Request, &id)
	if err != nil || request.InForce() == nil {
		return proposal{readAt: request.Now}, len(request.TakenNames) > 0, err
	}
	decision, err := js.documents.Read(ctx, document.RequestDecision, &id)
	if err != nil {
		return p, false, err
	}

	p, err = decodeProposal(request.InForce(), decision.InForce(), request.Now)
	return p, false, err
}

// decodeProposal decodes the documents of a proposal. decisionDoc may be nil.
func decodeProposal(request, decisionDoc *fleetv1.DocumentVersion, now time.Time) (p proposal, err error) {
	p = proposal{request: request, decisionDoc: decisionDoc, readAt: now}
	p.ProposedJob, err = document.ReadRequest(request.GetBody())
	if err == nil && decisionDoc != nil {
		p.decision = &jobv1.ProposalDecision{}
		err = proto.Unmarshal(decisionDoc.GetBody(), p.decision)
	}
	if err != nil {
		return p, fault.New(fault.Conflict, "request %.8s cannot be read: %w", request.GetName(), err).Try("again after upgrading this machine").Says(fault.ThisOutdated)
	}
	return p, nil
}

// findProposal returns the proposal whose ID equals or begins with idPrefix.
func (js *Jobs) findProposal(ctx context.Context, idPrefix string) (proposal, error) {
	const shortestID = 8
	id := strings.ToLower(idPrefix)
	notFound := fault.New(fault.NotFound, "there is no request %.40q", idPrefix).Try("warren pending --requests --all").Says(fault.Gone)
	if len(id) < shortestID || !identity.ValidName(id) {
		return proposal{}, notFound
	}

	if len(id) < proposalIDLength {
		all, ids, err := js.readProposals(ctx, 0)
		if err != nil {
			return proposal{}, err
		}
		for _, p := range all {
			ids = append(ids, p.request.GetName())
		}
		ids = slices.DeleteFunc(ids, func(fullID string) bool { return !strings.HasPrefix(fullID, id) })
		if len(ids) > 1 {
			return proposal{}, fault.New(fault.Conflict, "%d requests begin with %q", len(ids), idPrefix).Try("the whole id, from warren pending --requests --all")
		}
		if len(ids) == 0 {
			return proposal{}, notFound
		}
		id = ids[0]
	}

	p, hidden, err := js.readProposal(ctx, id)
	switch {
	case err != nil:
		return p, err
	case hidden:
		return p, fault.New(fault.Denied, "request %.8s is only for its author, and for those who may run its job on all its devices", id).Try("ask an admin").
			Says(fault.NotGranted)
	case p.request == nil:
		return p, notFound
	}
	return p, nil
}

// describeProposal returns a proposal as lists show it.
func (js *Jobs) describeProposal(p proposal) *jobv1.Proposal {
	author, _ := js.machine.Trust().Technician(p.request.GetAuthorKey())
	terms := p.GetSpec().GetTerms()
	out := &jobv1.Proposal{
		Id: p.request.GetName(), Kind: "job", State: p.state(), Author: p.request.GetAuthor(), ServiceAccount: author.ServiceAccount,
		Customer: p.request.GetCustomer(), Reason: job.Reveal(p.GetReason()), Summary: job.Reveal(job.Summary(p.GetSpec().GetWork())),
		User: job.Reveal(p.GetSpec().GetUser()), Digest: hex.EncodeToString(p.digest()), Created: p.request.GetTime(), Expires: p.openUntil().UnixMilli(),
		DecidedBy: p.decisionDoc.GetAuthor(), Answer: job.Reveal(p.decision.GetAnswer()), Job: p.decision.GetJob(),
		Name: job.Reveal(terms.GetName()), Schedule: terms.GetSchedule(),
	}
	for _, t := range p.GetTargets() {
		name := job.Reveal(t.GetName())
		if id, err := identity.ParseNodeID(t.GetId()); err == nil {
			name = js.targetName(id)
		}
		out.Devices = append(out.Devices, name)
	}
	return out
}

// describeInFull is like describeProposal, but includes everything that the job would run.
func (js *Jobs) describeInFull(p proposal) *jobv1.Proposal {
	out := js.describeProposal(p)
	out.Parts = job.Parts(p.GetSpec())
	return out
}

// List implements ProposalService.
func (s proposalService) List(ctx context.Context, req *jobv1.ListProposalsRequest) (*jobv1.ListProposalsResponse, error) {
	maxAge := document.RequestOpenFor
	if req.GetAll() {
		maxAge = 0
	}
	all, _, err := s.jobs.readProposals(ctx, maxAge)
	if err != nil {
		return nil, err
	}

	out := &jobv1.ListProposalsResponse{}
	for _, p := range all {
		if req.GetAll() || p.state() == proposalOpen {
			out.Proposals = append(out.Proposals, s.jobs.describeProposal(p))
		}
	}
	slices.SortStableFunc(out.GetProposals(), func(a, b *jobv1.Proposal) int { return cmp.Compare(b.GetCreated(), a.GetCreated()) })
	return out, nil
}

// Get implements ProposalService.
func (s proposalService) Get(ctx context.Context, req *jobv1.GetProposalRequest) (*jobv1.Proposal, error) {
	p, err := s.jobs.findProposal(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	return s.jobs.describeInFull(p), nil
}

// listProposalsOf returns the proposals of a customer who is being offboarded, as items to delete.
func (js *Jobs) listProposalsOf(ctx context.Context, customer host.Customer) (items []host.Item, _ error) {
	all, _, err := js.readProposals(ctx, 0)
	for _, p := range all {
		if p.request.GetCustomer() != customer.Code {
			continue
		}

		// The request is deleted last, so that an interrupted offboarding lists it again.
		deleteProposal := func(ctx context.Context) error {
			if p.decisionDoc != nil {
				if err := js.documents.Deleting(p.decisionDoc)(ctx); err != nil {
					return err
				}
			}
			return js.documents.Deleting(p.request)(ctx)
		}
		shown := &customerv1.OffboardingItem{Kind: document.Request, Name: p.request.GetName(), Id: p.request.GetName(), Detail: js.describeProposal(p).GetSummary()}
		items = append(items, host.Item{Shown: shown, End: deleteProposal})
	}
	return items, err
}
