package sources

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/mesh/identity"
	"warren/node/fault"
)

// secretIDSize is the length of a secret's ID, in bytes.
const secretIDSize = 16

// replacing returns req with the revision of the source that has its name, and that source. It returns
// req itself and nil if there is none, or if req does not ask for that.
func (s *Sources) replacing(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SaveRequest, *Listed, error) {
	if !req.GetReplace() {
		return req, nil, nil
	}
	old, err := s.get(ctx, req.GetSource().GetName())
	if fault.KindOf(err) == fault.NotFound {
		return req, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}

	asNew := proto.CloneOf(req.GetSource())
	asNew.Pollers = nil
	if err := s.assignCustomerAndPollers(ctx, asNew, nil, req.GetSource().GetPollers()); err != nil {
		return nil, nil, err
	}
	theirs := old.Signed.Source.GetCustomer()
	if !identity.SameCustomer(asNew.GetCustomer(), theirs) {
		return nil, nil, fault.New(fault.Conflict, "there is a source %q already, which is another customer's", asNew.GetName()).Try("another name, or its --customer")
	}
	req = proto.CloneOf(req)
	req.Revision = old.GetRevision()
	req.Source.Customer = theirs
	return req, &old, nil
}

// secretID returns the ID for the secret of a request. It is random, unless the request may be repeated. Then
// it is a hash under the caller's key, which shows the same secret to them and nothing to anybody else.
func (s *Sources) secretID(ctx context.Context, req *agentlessv1.SaveRequest, sourceID string) ([]byte, error) {
	if !req.GetReplace() {
		return randomBytes(secretIDSize), nil
	}
	_, key, err := s.caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, key.Seed())
	mac.Write([]byte("warren source secret " + sourceID))
	mac.Write(req.GetSecret())
	return mac.Sum(nil)[:secretIDSize], nil
}

// isSameSource reports whether two sources differ in nothing but the random part of their sealed secrets.
func isSameSource(a, b *agentlessv1.Source) bool {
	holders := func(s *agentlessv1.Source) []string { return slices.Sorted(maps.Keys(s.GetSecret().GetSealed())) }
	unsealed := func(s *agentlessv1.Source) *agentlessv1.Source {
		s = proto.CloneOf(s)
		s.Secret = &agentlessv1.Secret{Id: s.GetSecret().GetId()}
		return s
	}
	return slices.Equal(holders(a), holders(b)) && proto.Equal(unsealed(a), unsealed(b))
}
