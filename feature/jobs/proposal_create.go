package jobs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/job"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
)

const (
	// proposalIDLength counts hexadecimal characters. maxProposalKey is the limit, in bytes, of the
	// key by which a client marks its retries.
	proposalIDLength = 16
	maxProposalKey   = 200
)

// Create implements ProposalService.
func (s proposalService) Create(ctx context.Context, req *jobv1.CreateProposalRequest) (*jobv1.Proposal, error) {
	js := s.jobs
	author, _, err := js.caller.Signer(ctx)
	if err != nil {
		return nil, err
	}
	spec, reason, err := proposedSpec(req, author)
	if err != nil {
		return nil, err
	}
	requestHash := hashOf(&jobv1.CreateProposalRequest{Spec: spec, Reason: reason})

	// A retry returns the earlier proposal, even if the selector matches other devices by now.
	if req.GetKey() != "" {
		earlier, _, err := js.readProposal(ctx, proposalID(author, "key", req.GetKey()))
		if err != nil {
			return nil, err
		}
		if earlier.request != nil {
			return js.describeIfSameRequest(earlier, requestHash)
		}
	}

	scope := controller.Scopes(js.machine.View.Now(), time.Now()).ScopeOf(author.Name)
	d, err := js.completeDraft(ctx, &jobDraft{jobs: js, author: author, proposerScope: &scope}, spec, false, js.selectTargets)
	if err != nil {
		return nil, err
	}
	p, leftOut, err := d.asProposal(spec, reason, requestHash)
	if err != nil {
		return nil, err
	}
	if !req.GetDryRun() {
		if p, err = js.storeProposal(ctx, p, author, req.GetKey()); err != nil {
			return nil, err
		}
	}

	out, err := js.describeIfSameRequest(p, requestHash)
	if err == nil {
		out.LeftOut = leftOut
	}
	return out, err
}

// describeIfSameRequest describes a proposal. It fails if the proposal was made for another request
// than the one with requestHash, which means that the key was reused.
func (js *Jobs) describeIfSameRequest(p proposal, requestHash []byte) (*jobv1.Proposal, error) {
	if !bytes.Equal(p.GetAsked(), requestHash) {
		return nil, fault.New(fault.Conflict, "this key was used for request %.8s, which is for another job", p.request.GetName()).Try("a new key for each new request")
	}
	return js.describeInFull(p), nil
}

// proposedSpec checks a request, and returns the job that it proposes and the reason. If the
// request has no reason of its own, the reason is taken from the job's terms.
func proposedSpec(req *jobv1.CreateProposalRequest, author trust.Technician) (spec *jobv1.Spec, reason string, _ error) {
	spec = cmp.Or(proto.CloneOf(req.GetSpec()), &jobv1.Spec{})
	spec.Work = cmp.Or(spec.GetWork(), &jobv1.Work{})
	spec.Terms = cmp.Or(spec.GetTerms(), &jobv1.Terms{})
	terms := spec.GetTerms()
	reason = strings.TrimSpace(cmp.Or(req.GetReason(), terms.GetReason()))
	recurs := terms.GetSchedule().GetEvery() != "" || terms.GetTrigger() != nil || terms.GetCheck() != nil

	switch {
	case reason == "":
		return nil, "", fault.New(fault.Invalid, "a proposal needs a reason").Try("--reason 'the disk is full'")
	case !identity.ValidText(reason, document.MaxRequestReason):
		return nil, "", fault.New(fault.Invalid, "the reason has to be one line of at most %d bytes, without control characters", document.MaxRequestReason).Try("a shorter one")
	case len(req.GetKey()) > maxProposalKey:
		return nil, "", fault.New(fault.Invalid, "the key has over %d bytes", maxProposalKey).Try("a shorter one")
	case recurs || spec.GetContinuous():
		return nil, "", fault.New(fault.Invalid, "a proposed job runs once, on the devices that match now").Try("ask a person to create a recurring or continuous job")
	case len(spec.GetSecrets())+len(spec.GetWork().GetSecrets()) > 0:
		return nil, "", noSecretsError()
	// Either both a script and other work are given, or neither is.
	case (req.GetScript() == "") == (spec.GetWork().GetWhat() == nil):
		return nil, "", fault.New(fault.Invalid, "a proposal needs exactly one command, script or action").Try("either script or spec.work")
	}

	if req.GetScript() != "" {
		spec.Work.What = &jobv1.Work_Script{Script: &jobv1.Script{Text: []byte(req.GetScript())}}
	}
	if author.ServiceAccount {
		spec.User = cmp.Or(spec.GetUser(), "root")
	}
	terms.Reason = ""
	return spec, reason, nil
}

func noSecretsError() error {
	return fault.New(fault.Invalid, "a proposed job cannot have secrets, since its approvers read all of it").Try("ask a person to create the job")
}

// proposalRefusal returns why a job cannot be proposed for a machine, or nil.
func proposalRefusal(author fleet.Scope, d trust.Device) *fault.Error {
	if err := directory.CheckPrivate(d, job.Verb); err != nil {
		return fault.Of(err)
	}
	switch {
	case d.Client != nil || d.Unconfirmed:
		return fault.New(fault.Denied, "%q runs no jobs", d.Name).Try("warren device %s", d.Name)
	case !author.Has(d.ID.String()):
		return fault.New(fault.Denied, "%s may not read %s, and so cannot propose a job for it", author.Name, d.Name).Try("ask an admin for --monitor read")
	}
	return nil
}

// asProposal returns the draft as a proposal that is not stored yet. leftOut has the names of the
// matches that were refused.
func (d *jobDraft) asProposal(spec *jobv1.Spec, reason string, requestHash []byte) (_ proposal, leftOut []string, _ error) {
	if d.Passwords.AreIn(d.Work.GetAction()) {
		return proposal{}, nil, noSecretsError()
	}
	// The approver is not asked whether to stop virtual machines, but sees this option instead.
	if d.preview.GetStops() > 0 {
		action := d.Work.GetAction()
		action.Options["stop"] = "true"
	}

	body := &jobv1.ProposedJob{Reason: reason, Asked: requestHash}
	body.Spec = &jobv1.Spec{User: d.Manifest.GetUser(), Work: d.Work, Terms: spec.GetTerms(), Expires: spec.GetExpires()}
	var customers []string
	for _, t := range slices.SortedStableFunc(slices.Values(d.matches), func(a, b jobTarget) int { return strings.Compare(a.Name, b.Name) }) {
		if t.refusal != nil {
			leftOut = append(leftOut, t.Name)
			continue
		}
		body.Targets = append(body.Targets, &jobv1.ProposedTarget{Id: cmp.Or(t.polled.GetDevice(), t.ID.String()), Name: t.polled.GetName()})
		if code := identity.CustomerCode(t.Customer); !slices.Contains(customers, code) {
			customers = append(customers, code)
		}
	}

	switch {
	case len(customers) == 0:
		return proposal{}, nil, d.matches[0].refusal
	case len(customers) > 1:
		return proposal{}, nil, fault.New(fault.Invalid, "a proposal is for one customer, and these devices belong to %d", len(customers)).Try("a proposal for each customer")
	case len(d.Polled) > directory.MaxSelector:
		return proposal{}, nil, fault.New(fault.Invalid, "a proposal can have %d devices without an agent at most", directory.MaxSelector).Try("several proposals")
	}

	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(body)
	now := time.Now()
	request := &fleetv1.DocumentVersion{Author: d.author.Name, AuthorKey: d.author.Key, Customer: customers[0], Body: encoded, Time: now.UnixMilli()}
	return proposal{ProposedJob: body, request: request, readAt: now}, leftOut, err
}

// storeProposal signs and stores p, and returns the stored proposal. If the author has already made
// a proposal with the same key, or has an identical one open, it returns that proposal instead.
func (js *Jobs) storeProposal(ctx context.Context, p proposal, author trust.Technician, key string) (proposal, error) {
	// Without a key, the ID is derived from the content and from the number of earlier proposals
	// with that content.
	for repetition := 0; ; repetition++ {
		id := proposalID(author, "key", key)
		if key == "" {
			id = proposalID(author, sha256.Sum256(p.request.GetBody()), repetition)
		}
		stored, _, err := js.readProposal(ctx, id)
		// Return an existing proposal if it has the same key, or is still open. If it has the same
		// content but is closed, try the next ID.
		if err != nil || stored.request != nil && (key != "" || stored.state() == proposalOpen) {
			return stored, err
		}
		if stored.request != nil {
			continue
		}

		draft := document.Draft{
			Kind: document.Request, Name: id, Customer: p.request.GetCustomer(), Body: p.request.GetBody(), Expires: stored.readAt.Add(document.RequestRetention),
		}
		return js.writeRequest(ctx, draft)
	}
}

// writeRequest stores a new request, and reads it back. If a concurrent call has stored the request
// first, it returns that call's proposal.
func (js *Jobs) writeRequest(ctx context.Context, draft document.Draft) (proposal, error) {
	_, writeErr := js.documents.Write(ctx, draft, new(uint64(0)))
	if writeErr != nil && fault.Of(writeErr).Reason == "full" {
		return proposal{}, fault.New(fault.Conflict, "there is no room for another request: an author can have %d open, and 4 MiB in 90 days", document.MaxOpenRequests).
			Because("full").Try("warren pending --requests; if few are open, wait until older ones are forgotten")
	}
	if writeErr != nil && fault.KindOf(writeErr) != fault.Conflict {
		return proposal{}, writeErr
	}

	stored, _, err := js.readProposal(ctx, draft.Name)
	if err == nil && stored.request == nil {
		err = cmp.Or[error](writeErr, fault.New(fault.Unavailable, "request %.8s is stored, but cannot be read yet", draft.Name).Try("the same again"))
	}
	return stored, err
}

// proposalID derives an ID from an author and from the values that tell the author's proposals
// apart.
func proposalID(author trust.Technician, parts ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "warren request id %x %v", author.Key, parts))
	return hex.EncodeToString(sum[:])[:proposalIDLength]
}

func hashOf(m proto.Message) []byte {
	// Marshal cannot fail, because the strings in m have arrived in a valid message.
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	sum := sha256.Sum256(encoded)
	return sum[:]
}
