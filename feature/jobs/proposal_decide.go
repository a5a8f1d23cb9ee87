package jobs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/fault"
)

// Approve implements ProposalService. It stores the decision before the job, so that only one of
// two concurrent approvers wins. The job's ID is derived from the request and the approver.
// Repeating the call therefore completes an approval that was interrupted between the two writes,
// and never makes a second job.
func (s proposalService) Approve(ctx context.Context, req *jobv1.ApproveProposalRequest) (*jobv1.Proposal, error) {
	js := s.jobs
	approver, _, err := js.caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	p, err := js.findProposal(ctx, req.GetId())
	if err != nil {
		return nil, err
	}
	if err := js.checkApprovable(ctx, p, approver, req.GetDigest()); err != nil {
		return nil, err
	}

	d, id, err := js.draftProposed(ctx, p)
	if err != nil {
		return nil, err
	}
	if p.decision == nil {
		if err := js.storeDecision(ctx, &p, approver, &jobv1.ProposalDecision{Job: id.String()}); err != nil {
			return nil, err
		}
	}

	if _, err := js.storeJob(ctx, d); err != nil {
		cause := fault.Of(err)
		if cause.Kind == fault.Conflict && !js.isApprovalInterrupted(ctx, p, approver) {
			return nil, notOpenError(p)
		}
		return nil, fault.New(cause.Kind, "request %.8s is approved, but its job was not created: %w", p.request.GetName(), cause).Try("approve it again").
			Says(fault.ApprovalIncomplete)
	}
	return js.describeInFull(p), nil
}

// checkApprovable returns an error if approver cannot approve p. digest identifies the proposal
// that the approver was shown.
func (js *Jobs) checkApprovable(ctx context.Context, p proposal, approver trust.Technician, digest string) error {
	id := p.request.GetName()
	proposer, _ := js.machine.Trust().Technician(p.request.GetAuthorKey())
	switch {
	case bytes.Equal(proposer.Key, approver.Key):
		return fault.New(fault.Denied, "request %.8s is your own, so somebody else has to approve it", id).Try("warren technicians").Says(fault.OwnRequest)
	case digest == "":
		return fault.New(fault.Invalid, "an approval needs the digest of what you were shown").Try("warren pending --requests")
	case !strings.EqualFold(digest, hex.EncodeToString(p.digest())):
		return fault.New(fault.Conflict, "request %.8s is not what you were shown, so nothing was signed", id).Try("warren approve --request %.8s", id).
			Says(fault.ChangedSinceShown)
	case p.state() != proposalOpen && !js.isApprovalInterrupted(ctx, p, approver):
		return notOpenError(p)
	case !policy.Admits(js.machine.Trust(), proposer, time.Now()):
		return fault.New(fault.Conflict, "the access of %s, who made request %.8s, has ended", proposer.Name, id).Try("warren reject --request %.8s", id).
			Says(fault.ProposalOutdated, proposer.Name)
	}
	return nil
}

// isApprovalInterrupted reports whether approver has approved p, but its job does not exist. It
// returns false once the proposal would have expired, because controllers forget old jobs.
func (js *Jobs) isApprovalInterrupted(ctx context.Context, p proposal, approver trust.Technician) bool {
	if p.state() != proposalApproved || !bytes.Equal(p.decisionDoc.GetAuthorKey(), approver.Key) || !p.readAt.Before(p.openUntil()) {
		return false
	}
	stored, err := js.documents.Read(ctx, document.Job, &p.decision.Job)
	return err == nil && len(stored.Versions) == 0
}

func notOpenError(p proposal) error {
	if p.decision == nil {
		return fault.New(fault.Conflict, "request %.8s has expired", p.request.GetName()).Try("ask %s to propose it again", p.request.GetAuthor()).
			Says(fault.ProposalExpired, p.request.GetAuthor())
	}
	return fault.New(fault.Conflict, "request %.8s was already %s by %s", p.request.GetName(), p.state(), p.decisionDoc.GetAuthor()).Try("warren pending --requests --all").
		Says(fault.ProposalDecided, p.decisionDoc.GetAuthor())
}

// proposedReason matches the reason that draftProposed gives a job.
var proposedReason = regexp.MustCompile(`^request [0-9a-f]+ of `)

// ticketID matches the ID of a ticket.
var ticketID = regexp.MustCompile(`(?i)\bT-[0-9A-Z]{10}\b`)

// reasonOfJob returns the reason of the job that p proposes. It takes only the IDs of tickets from
// the author's words, because the approver signs it, and other words in a reason have effects.
func reasonOfJob(p proposal) string {
	const maxTickets = 5 // so that the reason stays within its limit
	reason := fmt.Sprintf("request %s of %s", p.request.GetName(), p.request.GetAuthor())
	if tickets := ticketID.FindAllString(p.GetReason(), maxTickets); len(tickets) > 0 {
		return reason + ", for " + strings.Join(tickets, ", ")
	}
	return reason
}

// draftProposed drafts the proposed job with the caller as its author, and returns the ID that the
// job will have. It fails if any target is refused or the job cannot be signed.
func (js *Jobs) draftProposed(ctx context.Context, p proposal) (*jobDraft, job.ID, error) {
	spec := proto.CloneOf(p.GetSpec())
	spec.Terms = cmp.Or(spec.GetTerms(), &jobv1.Terms{})
	spec.Terms.Reason = reasonOfJob(p)
	d, err := js.draftWithSelector(ctx, spec, false, func(ctx context.Context, _ *jobv1.Spec) (jobSelection, error) { return js.selectProposed(ctx, p) })
	if err != nil {
		return nil, job.ID{}, err
	}
	if i := slices.IndexFunc(d.matches, func(t jobTarget) bool { return t.refusal != nil }); i >= 0 {
		return nil, job.ID{}, d.matches[i].refusal
	}

	d.Manifest.Nonce = p.digest()[:job.NonceSize]
	trial, err := d.signJob()
	if err != nil {
		return nil, job.ID{}, err
	}
	return d, trial.ID, nil
}

// selectProposed returns the targets of a proposal. It fails if a target has left the mesh, the
// customer or the proposer's access.
func (js *Jobs) selectProposed(ctx context.Context, p proposal) (out jobSelection, err error) {
	code := p.request.GetCustomer()
	changedError := func(name string) error {
		return fault.New(fault.Conflict, "%s has left the mesh, its customer or the proposer's access since request %.8s was made", name, p.request.GetName()).
			Try("warren reject --request %.8s", p.request.GetName()).Says(fault.ProposalOutdated, name)
	}

	proposer := controller.Scopes(js.machine.View.Now(), time.Now()).ScopeOf(p.request.GetAuthor())
	out.customers = map[identity.NodeID]string{}
	polledSpec := &jobv1.Spec{Work: p.GetSpec().GetWork(), Agentless: true}
	// polledNames maps the ID of each device without an agent to its name.
	polledNames := map[string]string{}

	for _, t := range p.GetTargets() {
		id, err := identity.ParseNodeID(t.GetId())
		if err != nil {
			polledSpec.Selector = append(polledSpec.Selector, t.GetId())
			polledNames[t.GetId()] = t.GetName()
			continue
		}
		d, known := js.machine.Shown().Device(id)
		if !known || d.Revoked || identity.CustomerCode(d.Customer) != code || !proposer.Has(t.GetId()) {
			return out, changedError(js.targetName(id))
		}
		out.devices = append(out.devices, d)
		out.customers[id] = code
	}
	if len(polledNames) == 0 {
		return out, nil
	}

	// The proposer wrote these IDs and names, so check that each pair selects exactly the device
	// that the approver was shown.
	found, err := js.selectTargets(ctx, polledSpec)
	if err != nil {
		return out, err
	}
	for _, d := range found.polled {
		if name, listed := polledNames[d.Record.GetId()]; !listed || name != d.Record.GetName() || identity.CustomerCode(d.Record.GetCustomer()) != code {
			return out, changedError(d.Record.GetName())
		}
	}
	if len(found.polled) != len(polledNames) || len(found.devices) > 0 || !proposer.HasCustomer(code) {
		return out, changedError("a device")
	}
	out.polled = found.polled
	return out, nil
}

// Reject implements ProposalService.
func (s proposalService) Reject(ctx context.Context, req *jobv1.RejectProposalRequest) (*jobv1.Proposal, error) {
	js := s.jobs
	decider, _, err := js.caller.Signer(ctx)
	if err != nil {
		return nil, err
	}
	answer := strings.TrimSpace(req.GetReason())
	if answer == "" || !identity.ValidText(answer, document.MaxRequestReason) {
		refusal := fault.New(fault.Invalid, "a rejection needs a reason, in one line of at most %d bytes", document.MaxRequestReason).Try("--reason 'not during office hours'")
		if answer == "" {
			return nil, refusal.Says(fault.ReasonMissing)
		}
		return nil, refusal.Says(fault.ReasonTooLong, strconv.Itoa(document.MaxRequestReason))
	}

	p, err := js.findProposal(ctx, req.GetId())
	switch {
	case err != nil:
		return nil, err
	case decider.ServiceAccount && !bytes.Equal(p.request.GetAuthorKey(), decider.Key):
		return nil, caller.ReadOnly(decider)
	case p.state() != proposalOpen:
		return nil, notOpenError(p)
	}

	if err := js.storeDecision(ctx, &p, decider, &jobv1.ProposalDecision{Answer: answer}); err != nil {
		return nil, err
	}
	return js.describeInFull(p), nil
}

// storeDecision stores the decision on a proposal, and records it in p. It fails if there is a
// decision already.
func (js *Jobs) storeDecision(ctx context.Context, p *proposal, decider trust.Technician, decision *jobv1.ProposalDecision) error {
	hash := sha256.Sum256(p.request.GetBody())
	decision.Request = hash[:]
	body, err := proto.Marshal(decision)
	if err != nil {
		return err
	}

	_, writeErr := js.documents.Write(ctx, document.Draft{
		Kind: document.RequestDecision, Name: p.request.GetName(), Customer: p.request.GetCustomer(), Body: body, Expires: time.UnixMilli(p.request.GetExpires()),
	}, new(uint64(0)))
	if writeErr == nil {
		p.decision = decision
		p.decisionDoc = &fleetv1.DocumentVersion{Author: decider.Name, AuthorKey: decider.Key}
		return nil
	}

	// Somebody else may have been quicker, or the time may have run out.
	if current, _, err := js.readProposal(ctx, p.request.GetName()); err == nil && current.request != nil && current.state() != proposalOpen {
		return notOpenError(current)
	}
	return writeErr
}
