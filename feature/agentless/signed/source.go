package signed

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/identity"
)

// Source is one verified revision of a source, which is a document that says what to poll. It is
// immutable.
type Source struct {
	*agentlessv1.Source
	Version  *document.Version
	deviceID string
}

// Open verifies an encoded StoredDocument, and returns the source in it.
func Open(stored []byte, log *trust.Log) (Source, error) {
	var decoded warrenv1.StoredDocument
	if err := proto.Unmarshal(stored, &decoded); err != nil {
		return Source{}, err
	}
	v, err := document.Open(&decoded, log)
	if err != nil {
		return Source{}, err
	}
	return FromDocument(v)
}

// FromDocument decodes the source in a verified document. It does not check that the source can be
// polled; source.Check does.
func FromDocument(v *document.Version) (Source, error) {
	s := Source{Source: &agentlessv1.Source{}, Version: v}
	if v.Kind != document.Source || v.Deleted {
		return s, fmt.Errorf("%s is not a source in force", v.Title())
	}
	if err := proto.Unmarshal(v.Body, s.Source); err != nil {
		return s, fmt.Errorf("read %s: %w", v.Title(), err)
	}

	s.deviceID = fleet.DeviceID(s.GetId(), "")
	// fleet.SourceOf returns "" for a device ID that is malformed.
	if s.GetName() != v.Name || len(s.GetId()) != fleet.SourceIDLength || fleet.SourceOf(s.Device()) == "" {
		return s, errors.New(v.Title() + " has another name or a malformed ID")
	}
	return s, nil
}

// Device returns the ID of the source's device.
func (s Source) Device() string {
	if s.deviceID == "" { // a draft, which did not come from FromDocument
		return fleet.DeviceID(s.GetId(), "")
	}
	return s.deviceID
}

// MayRead reports whether a technician may see a source and its devices.
func MayRead(p *policy.Policy, log *trust.Log, t trust.Technician, s *agentlessv1.Source, now time.Time) bool {
	return MayOperate(p, log, t, s, now) || p.Monitored(log, t, now).Has(identity.CustomerCode(s.GetCustomer()))
}

// MayOperate reports whether a technician may poll a source and silence its devices' alerts, in
// addition to reading it. That is true for admins, for the managers of its customer, and for
// technicians who have any right on it other than ping. A monitoring grant is not enough.
func MayOperate(p *policy.Policy, log *trust.Log, t trust.Technician, s *agentlessv1.Source, now time.Time) bool {
	return t.Manages(s.GetCustomer()) || hasVerb(p, log, t, s, now, func(v policy.Verb) bool { return v != policy.Ping })
}

// MayAct reports whether a technician may run jobs on the devices of a source.
func MayAct(p *policy.Policy, log *trust.Log, t trust.Technician, s *agentlessv1.Source, now time.Time) bool {
	return hasVerb(p, log, t, s, now, func(v policy.Verb) bool { return v == policy.Run })
}

// hasVerb reports whether a technician has a verb (a right such as "run") on a source for which
// isSufficient is true. An admin has every verb, and a technician whom the policy does not admit
// has none.
func hasVerb(p *policy.Policy, log *trust.Log, t trust.Technician, s *agentlessv1.Source, now time.Time, isSufficient func(policy.Verb) bool) bool {
	return policy.Admits(log, t, now) && (t.Admin || slices.ContainsFunc(p.OnSource(log, t, s, now), isSufficient))
}
