package signed

import (
	"crypto/sha256"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Set is the stores and plans that a member knows, each sorted by name. It is immutable.
type Set struct {
	Stores []Store
	Plans  []Plan
	// Programs is nil until the first plan has been added.
	Programs *document.Version
}

// Store is a verified store.
type Store struct {
	*snapshotv1.Store
	Member  identity.NodeID
	Version *document.Version
}

// Plan is a verified plan.
type Plan struct {
	*snapshotv1.Plan
	Version *document.Version
}

// Read decodes the documents of backups among versions, and passes over all others.
func Read(versions iter.Seq[*document.Version]) *Set {
	s := &Set{}
	for v := range versions {
		switch {
		case v.Deleted:
		case v.Kind == document.BackupProgram:
			s.Programs = v
		case v.Kind == document.BackupPlan:
			if p := (Plan{&snapshotv1.Plan{}, v}); proto.Unmarshal(v.Body, p.Plan) == nil && p.GetName() == v.Name {
				s.Plans = append(s.Plans, p)
			}
		case v.Kind == document.BackupStore:
			if st := (Store{Store: &snapshotv1.Store{}, Version: v}); proto.Unmarshal(v.Body, st.Store) == nil && st.GetName() == v.Name {
				st.Member, _ = identity.ParseNodeID(st.GetNode()) // no member has the zero ID
				s.Stores = append(s.Stores, st)
			}
		}
	}
	return s
}

// Open verifies an encoded StoredDocument.
func Open(stored []byte, log *trust.Log) (*document.Version, error) {
	var m warrenv1.StoredDocument
	if err := proto.Unmarshal(stored, &m); err != nil {
		return nil, err
	}
	return document.Open(&m, log)
}

// Encode is the reverse of Open.
func Encode(v *document.Version) []byte {
	raw, _ := proto.Marshal(v.Public()) // it was decoded before
	return raw
}

// Digest stands for a list of documents. It is nil for none.
func Digest(versions []*document.Version) []byte {
	if len(versions) == 0 {
		return nil
	}
	h := sha256.New()
	for _, v := range versions {
		h.Write(v.Hash[:])
	}
	return h.Sum(nil)
}

// Store looks one up by its name.
func (s *Set) Store(name string) (Store, bool) { return named(s.Stores, name) }

// Plan looks one up by its name.
func (s *Set) Plan(name string) (Plan, bool) { return named(s.Plans, name) }

func named[T interface{ GetName() string }](list []T, name string) (none T, _ bool) {
	if i := slices.IndexFunc(list, func(t T) bool { return t.GetName() == name }); i >= 0 {
		return list[i], true
	}
	return none, false
}

// Managed tells whether a machine can be backed up, restored to, or hold a store.
func Managed(d trust.Device) bool {
	return !d.Revoked && d.Client == nil && d.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD
}

// Selects tells whether the plan is meant for a machine.
func (p Plan) Selects(d trust.Device) bool {
	return Managed(d) && job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer}.In(p.GetScope())
}

// MayHold tells whether a machine may have the data of the customer with that label.
func MayHold(d trust.Device, customer string) bool {
	return d.Customer == "" || identity.SameCustomer(d.Customer, customer)
}

// StoreFor gives the store to which a machine that the plan selects is backed up. It fails
// where no backup may be made, and then gives the store too unless that is another customer's.
func (s *Set) StoreFor(p Plan, d trust.Device, log *trust.Log, now time.Time) (Store, error) {
	st, _ := s.Store(p.GetStore())
	holder, known := log.Device(st.Member)
	switch {
	case !known:
		return Store{}, fault.New(fault.NotFound, "the store of plan %q was removed", p.GetName()).Try("warren snapshots plans set %s --store NAME", p.GetName())
	case !MayHold(holder, d.Customer):
		return Store{}, fault.New(fault.Denied, "the store of plan %q belongs to another customer than %s", p.GetName(), d.Name).Try("a plan with a store of the same customer, or of none")
	case !Managed(holder):
		return st, fault.New(fault.Unavailable, "%s, which has store %q, was revoked", holder.Name, st.GetName()).Try("warren snapshots stores set %s --on NODE", st.GetName())
	}
	if err := InForce(st.Version, log, now); err != nil {
		return st, err.Try("warren snapshots stores set %s, which signs it anew", st.GetName())
	}
	if err := InForce(p.Version, log, now); err != nil {
		return st, err.Try("warren snapshots plans set %s, which signs it anew", p.GetName())
	}
	return st, nil
}

// InForce refuses a document whose author was removed or has expired, since that key could sign one
// later and date it back.
func InForce(v *document.Version, log *trust.Log, now time.Time) *fault.Error {
	if author, _ := log.Technician(v.Signer()); !policy.InForce(author, now) {
		return fault.New(fault.Denied, "%s was signed by %s, who is no longer an admin", strings.Replace(v.Title(), "-", " ", 1), v.Author)
	}
	return nil
}

// For gives the documents that concern a machine. An admin's machine gets all, so that it can
// restore without a controller.
func (s *Set) For(d trust.Device, log *trust.Log) (out []*document.Version) {
	all := OfAdmin(d.ID, log)
	used := map[string]bool{}
	for _, p := range s.Plans {
		st, _ := s.Store(p.GetStore())
		holder, known := log.Device(st.Member)
		if all || st.Member == d.ID && Managed(d) || known && p.Selects(d) && MayHold(holder, d.Customer) {
			out = append(out, p.Version)
			used[p.GetStore()] = true
		}
	}
	for _, st := range s.Stores {
		if all || used[st.GetName()] || st.Member == d.ID && Managed(d) {
			out = append(out, st.Version)
		}
	}
	if len(out) > 0 && s.Programs != nil {
		out = append(out, s.Programs)
	}
	return out
}

// OfAdmin tells whether an admin works from a machine.
func OfAdmin(id identity.NodeID, log *trust.Log) bool {
	t, ok := log.TechnicianOfNode(id)
	return ok && t.Admin && policy.InForce(t, time.Now())
}

// Partners are the machines that a member meets because of plans: its stores, and those that
// are backed up to it.
func (s *Set) Partners(self trust.Device, log *trust.Log, now time.Time) (out []identity.NodeID) {
	for _, p := range s.Plans {
		if p.Selects(self) {
			if st, err := s.StoreFor(p, self, log, now); err == nil {
				out = append(out, st.Member)
			}
		}
		if st, _ := s.Store(p.GetStore()); st.Member != self.ID {
			continue
		}
		for d := range log.Devices() {
			if p.Selects(d) && MayHold(self, d.Customer) {
				out = append(out, d.ID)
			}
		}
	}
	return out
}

// Repository is the name of a machine's repository in a store. A machine that moves to another
// customer begins a new one, so that it takes no backups along.
func Repository(d trust.Device) string {
	if d.Customer == "" {
		return d.ID.String()
	}
	return d.ID.String() + "-" + identity.CustomerCode(d.Customer)
}

// Owner reads the name of a repository.
func Owner(repository string) (node identity.NodeID, customer string, ok bool) {
	id, customer, has := strings.Cut(repository, "-")
	node, err := identity.ParseNodeID(id)
	return node, customer, err == nil && node.String() == id && (!has || identity.ValidName(customer))
}

// Location is the folder or URL of the store.
func (st Store) Location() string { return st.GetDir() + st.GetBucket() }

// CredentialsPurpose is what the credentials of a store's bucket are sealed for.
func CredentialsPurpose(st *snapshotv1.Store) string { return "warren backup store " + st.GetBucket() }
