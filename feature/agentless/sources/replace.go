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

// resolveReplace prepares a request that has Replace set, which means "overwrite the source of this
// name, if there is one". It returns a copy of req with the stored source's revision, and the
// stored source. If Replace is not set or no such source exists, it returns req itself and nil.
func (s *Sources) resolveReplace(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SaveRequest, *Listed, error) {
	if !req.GetReplace() {
		return req, nil, nil
	}

	old, err := s.getByName(ctx, req.GetSource().GetName())
	if fault.KindOf(err) == fault.NotFound {
		return req, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}

	// The stored source must belong to the customer that the request would get as a new source.
	asNew := proto.CloneOf(req.GetSource())
	asNew.Pollers = nil
	if err := s.assignCustomerAndPollers(ctx, asNew, nil, req.GetSource().GetPollers()); err != nil {
		return nil, nil, err
	}
	oldCustomer := old.Signed.Source.GetCustomer()
	if !identity.SameCustomer(asNew.GetCustomer(), oldCustomer) {
		return nil, nil, fault.New(fault.Conflict, "there is a source %q already, which is another customer's", asNew.GetName()).Try("another name, or its --customer").
			Says(fault.NameInUse, asNew.GetName())
	}

	req = proto.CloneOf(req)
	req.Revision = old.GetRevision()
	req.Source.Customer = oldCustomer
	return req, &old, nil
}

// secretID returns an ID for the secret in a request. The ID is random, unless the request has
// Replace set. In that case it is an HMAC of the secret under the caller's key. Repeating the
// request then gives the same ID, so the source is seen to be unchanged, and the ID reveals nothing
// to anybody else.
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

// isSameSource reports whether two sources are equal. Sealing is randomised, so it compares secrets
// by their IDs and by the pollers to which they are sealed.
func isSameSource(a, b *agentlessv1.Source) bool {
	sealedTo := func(s *agentlessv1.Source) []string { return slices.Sorted(maps.Keys(s.GetSecret().GetSealed())) }
	withoutSealed := func(s *agentlessv1.Source) *agentlessv1.Source {
		s = proto.CloneOf(s)
		s.Secret = &agentlessv1.Secret{Id: s.GetSecret().GetId()}
		return s
	}
	return slices.Equal(sealedTo(a), sealedTo(b)) && proto.Equal(withoutSealed(a), withoutSealed(b))
}
