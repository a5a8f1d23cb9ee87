package document

import (
	"bytes"
	"fmt"
	"iter"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A request proposes a job, and a decision approves or rejects it. Each is written once, so of two
// people who decide at the same time exactly one succeeds.
//
//	         ┌── a decision with a job ────> approved
//	open ────┼── a decision without one ───> rejected
//	         └── RequestOpenFor passes ────> expired

// The kinds for proposed jobs. A decision has the name of its request.
const (
	Request         = "request"
	RequestDecision = "request-decision"
)

const (
	// RequestOpenFor is how long a request can be decided, and RequestRetention how long it is kept.
	RequestOpenFor   = 24 * time.Hour
	RequestRetention = 90 * 24 * time.Hour
	// MaxOpenRequests limits the open requests of one author.
	MaxOpenRequests = 20
	// MaxRequestReason limits the reason for a request or for its rejection, in bytes.
	MaxRequestReason = 1000
)

// OpenRequests yields the requests that wait for a decision at now.
func (s Set) OpenRequests(now time.Time) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		for v := range s.Newest() {
			if v.Kind == Request && s.isOpen(v, now) && !yield(v) {
				return
			}
		}
	}
}

func (s Set) isOpen(request *Version, now time.Time) bool {
	return request.InForce(now) && now.Before(request.Time.Add(RequestOpenFor)) && s.inForce(RequestDecision, request.Name, now) == nil
}

// inForce returns the version of a document that is in force at now, or nil.
func (s Set) inForce(kind, name string, now time.Time) *Version {
	if h := s.History(kind, name); len(h) > 0 && h[0].InForce(now) {
		return h[0]
	}
	return nil
}

// checkRequestChange checks a request, a decision, or the deletion of either.
func (s Set) checkRequestChange(v *Version, log *trust.Log) error {
	author, _ := log.Technician(v.signer)
	switch {
	case v.Deleted && author.Admin: // offboarding
		return nil
	case v.Deleted || s.inForce(v.Kind, v.Name, v.Time) != nil || s.inForce(RequestDecision, v.Name, v.Time) != nil:
		return fmt.Errorf("%w: %s cannot be changed", ErrDenied, v.Title())
	case v.Kind == Request:
		return s.checkRequest(v)
	}
	return s.checkDecision(v, author)
}

func (s Set) checkRequest(v *Version) error {
	if _, err := ReadRequest(v.Body); err != nil {
		return err
	}
	// Its author has gone by the clock of any controller.
	if kept := time.UnixMilli(v.Expires).Sub(v.Time); (kept-RequestRetention).Abs() > RequestOpenFor || v.Customer == EveryCustomer {
		return fmt.Errorf("%w: a request has one customer, and is kept for %s", ErrInvalid, RequestRetention)
	}

	open := 0
	for other := range s.OpenRequests(v.Time) {
		if other.signer.Equal(v.signer) {
			open++
		}
	}
	if open >= MaxOpenRequests {
		return fmt.Errorf("%w: %s has %d open requests", ErrFull, v.Author, open)
	}
	return nil
}

func (s Set) checkDecision(v *Version, author trust.Technician) error {
	request := s.inForce(Request, v.Name, v.Time)
	if request == nil || !s.isOpen(request, v.Time) {
		return fmt.Errorf("%w: there is no open request %s", ErrInvalid, v.Name)
	}

	var decision jobv1.ProposalDecision
	isReadable := proto.Unmarshal(v.Body, &decision) == nil && identity.ValidText(decision.GetAnswer(), MaxRequestReason)
	isOwn := request.signer.Equal(v.signer)
	switch {
	case !isReadable || !bytes.Equal(decision.GetRequest(), request.BodyHash) || v.Customer != request.Customer || v.Expires != request.Expires:
		return fmt.Errorf("%w: the decision does not fit request %s", ErrInvalid, v.Name)
	case isOwn && decision.GetJob() != "":
		return fmt.Errorf("%w: nobody approves their own request", ErrDenied)
	case !isOwn && author.ServiceAccount:
		return fmt.Errorf("%w: a service account can only take back its own request", ErrDenied)
	}
	return nil
}

// ReadRequest decodes the body of a request. It refuses one that holds anything but a job that runs once
// on listed targets, since a person is shown nothing else.
func ReadRequest(body []byte) (*jobv1.ProposedJob, error) {
	proposed := &jobv1.ProposedJob{}
	if proto.Unmarshal(body, proposed) != nil || identity.Unknown(proposed.ProtoReflect()) {
		return nil, fmt.Errorf("%w: this version of warren cannot read the request", ErrInvalid)
	}

	spec := proposed.GetSpec()
	terms := spec.GetTerms()
	allowed := &jobv1.Spec{User: spec.GetUser(), Work: spec.GetWork(), Terms: terms, Expires: spec.GetExpires()}
	recurs := terms.GetSchedule().GetEvery() != "" || terms.GetTrigger() != nil || terms.GetCheck() != nil
	switch {
	case !proto.Equal(spec, allowed) || recurs || len(spec.GetWork().GetSecrets()) > 0 || terms.GetReason() != "":
		return nil, fmt.Errorf("%w: a request is for a job that runs once, without secrets", ErrInvalid)
	case spec.GetUser() == "" || spec.GetWork().GetWhat() == nil || len(proposed.GetTargets()) == 0:
		return nil, fmt.Errorf("%w: a request needs a user, work and targets", ErrInvalid)
	case proposed.GetReason() == "" || !identity.ValidText(proposed.GetReason(), MaxRequestReason):
		return nil, fmt.Errorf("%w: a request needs a reason, in one line of at most %d bytes", ErrInvalid, MaxRequestReason)
	}
	return proposed, nil
}

// DescribeDecision returns the proposer of the request that a decision is on, and the job that it approves,
// which is empty for a rejection. ok is false if v is no decision.
func (s Set) DescribeDecision(v *Version) (proposer, job string, ok bool) {
	var decision jobv1.ProposalDecision
	request := s.History(Request, v.Name)
	if v.Kind != RequestDecision || v.Deleted || len(request) == 0 || proto.Unmarshal(v.Body, &decision) != nil {
		return "", "", false
	}
	return request[0].Author, decision.GetJob(), true
}
