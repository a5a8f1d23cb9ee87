package signed

import (
	"bytes"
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

// Set holds the stores and the plans that a member knows, each sorted by name. It is immutable.
type Set struct {
	Stores []Store
	Plans  []Plan
	// Programs is the document with the hash of restic for each system. It is nil until the first
	// plan has been added.
	Programs *document.Version
}

// Store is the verified document of a store.
type Store struct {
	*snapshotv1.Store
	// Member is the machine that serves the store.
	Member  identity.NodeID
	Version *document.Version
}

// Plan is the verified document of a plan.
type Plan struct {
	*snapshotv1.Plan
	Version *document.Version
}

// NewSet decodes the documents of stores, plans and programs in versions, and keeps their order. It
// skips documents of other kinds, deleted documents, and documents whose body is unreadable or
// gives a different name than the document has.
func NewSet(versions iter.Seq[*document.Version]) *Set {
	set := &Set{}
	for v := range versions {
		if v.Deleted {
			continue
		}

		switch v.Kind {
		case document.BackupProgram:
			set.Programs = v
		case document.BackupPlan:
			plan := Plan{Plan: &snapshotv1.Plan{}, Version: v}
			err := proto.Unmarshal(v.Body, plan.Plan)
			if err == nil && plan.GetName() == v.Name {
				set.Plans = append(set.Plans, plan)
			}
		case document.BackupStore:
			store := Store{Store: &snapshotv1.Store{}, Version: v}
			err := proto.Unmarshal(v.Body, store.Store)
			if err == nil && store.GetName() == v.Name {
				// An invalid ID leaves Member zero, which matches no member.
				store.Member, _ = identity.ParseNodeID(store.GetNode())
				set.Stores = append(set.Stores, store)
			}
		}
	}
	return set
}

// Open decodes a StoredDocument, and verifies it against the trust log.
func Open(encoded []byte, log *trust.Log) (*document.Version, error) {
	var stored warrenv1.StoredDocument
	if err := proto.Unmarshal(encoded, &stored); err != nil {
		return nil, err
	}
	return document.Open(&stored, log)
}

// Encode returns a document as the encoded StoredDocument that Open reads.
func Encode(v *document.Version) []byte {
	raw, _ := proto.Marshal(v.Public()) // cannot fail, since the document was decoded before
	return raw
}

// Digest returns a hash of a list of documents. A member and a controller compare their lists by
// this hash. Digest returns nil for an empty list.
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

// Store looks a store up by its name.
func (s *Set) Store(name string) (Store, bool) { return findByName(s.Stores, name) }

// Plan looks a plan up by its name.
func (s *Set) Plan(name string) (Plan, bool) { return findByName(s.Plans, name) }

func findByName[T interface{ GetName() string }](list []T, name string) (none T, _ bool) {
	if i := slices.IndexFunc(list, func(t T) bool { return t.GetName() == name }); i >= 0 {
		return list[i], true
	}
	return none, false
}

// IsManaged reports whether a machine can be backed up, be the target of a restore, or hold a
// store. Revoked or unconfirmed members, clients that do not run warren, and private machines
// cannot.
func IsManaged(d trust.Device) bool {
	isCurrent := !d.Gone() && !d.Unconfirmed
	return isCurrent && d.Client == nil && d.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD
}

// Selects reports whether the plan covers a machine.
func (p Plan) Selects(d trust.Device) bool {
	machine := job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer}
	return IsManaged(d) && machine.In(p.GetScope())
}

// MayHold reports whether a machine may hold a customer's data. The machine has to belong to that
// customer or to no customer.
func MayHold(d trust.Device, customer string) bool {
	return d.Customer == "" || identity.SameCustomer(d.Customer, customer)
}

// StoreFor returns the store to which plan backs up machine, which the plan must cover. It returns
// an error if no backup may be made. With an error it still returns the store, for display, unless
// the store was removed or belongs to another customer.
func (s *Set) StoreFor(plan Plan, machine trust.Device, log *trust.Log, now time.Time) (Store, error) {
	store, _ := s.Store(plan.GetStore())
	storeMachine, known := log.Device(store.Member)
	switch {
	case !known:
		return Store{}, fault.New(fault.NotFound, "the store of plan %q was removed", plan.GetName()).Try("warren snapshots plans set %s --store NAME", plan.GetName())
	case !MayHold(storeMachine, machine.Customer):
		return Store{}, fault.New(fault.Denied, "the store of plan %q belongs to another customer than %s", plan.GetName(), machine.Name).Try("a plan with a store of the same customer, or of none").
			Says(fault.StoreOfOther, plan.GetStore(), machine.Name)
	case !IsManaged(storeMachine):
		return store, fault.New(fault.Unavailable, "%s, which has store %q, was revoked", storeMachine.Name, store.GetName()).Try("warren snapshots stores set %s --on NODE", store.GetName())
	}

	if err := CheckAuthor(store.Version, log, now); err != nil {
		return store, err.Try("warren snapshots stores set %s, which signs it anew", store.GetName())
	}
	if err := CheckAuthor(plan.Version, log, now); err != nil {
		return store, err.Try("warren snapshots plans set %s, which signs it anew", plan.GetName())
	}
	return store, nil
}

// CheckAuthor refuses a document whose author was removed or has expired. That includes documents
// dated before the removal, since the author's key could sign a document later and backdate it.
func CheckAuthor(v *document.Version, log *trust.Log, now time.Time) *fault.Error {
	if author, _ := log.Technician(v.Signer()); !policy.Admits(log, author, now) {
		return fault.New(fault.Denied, "%s was signed by %s, who is no longer an admin", strings.Replace(v.Title(), "-", " ", 1), v.Author)
	}
	return nil
}

// DocumentsFor returns the documents that a machine needs: the plans that cover the machine or use
// its stores, the stores of those plans, its own stores, and the programs document. An admin's
// machine gets all documents, so that it can restore without a controller.
func (s *Set) DocumentsFor(machine trust.Device, log *trust.Log) (versions []*document.Version) {
	isAdmin := IsAdminMachine(machine.ID, log)
	isOwnStore := func(store Store) bool { return store.Member == machine.ID && IsManaged(machine) }

	usedStores := map[string]bool{}
	for _, plan := range s.Plans {
		store, _ := s.Store(plan.GetStore())
		storeMachine, known := log.Device(store.Member)
		backedUp := known && plan.Selects(machine) && MayHold(storeMachine, machine.Customer)
		if isAdmin || isOwnStore(store) || backedUp {
			versions = append(versions, plan.Version)
			usedStores[plan.GetStore()] = true
		}
	}

	for _, store := range s.Stores {
		if isAdmin || isOwnStore(store) || usedStores[store.GetName()] {
			versions = append(versions, store.Version)
		}
	}

	if len(versions) > 0 && s.Programs != nil {
		versions = append(versions, s.Programs)
	}
	return versions
}

// IsAdminMachine reports whether a current admin works from the machine.
func IsAdminMachine(id identity.NodeID, log *trust.Log) bool {
	technician, ok := log.TechnicianOfNode(id)
	return ok && technician.Admin && policy.Admits(log, technician, time.Now())
}

// TunnelPeers returns the machines to which self needs a tunnel for backups: the machines whose
// stores receive self's backups, and the machines that are backed up to a store on self.
func (s *Set) TunnelPeers(self trust.Device, log *trust.Log, now time.Time) (peers []identity.NodeID) {
	for _, plan := range s.Plans {
		if plan.Selects(self) {
			if store, err := s.StoreFor(plan, self, log, now); err == nil {
				peers = append(peers, store.Member)
			}
		}

		if store, _ := s.Store(plan.GetStore()); store.Member != self.ID {
			continue
		}
		for machine := range log.Devices() {
			if plan.Selects(machine) && MayHold(self, machine.Customer) {
				peers = append(peers, machine.ID)
			}
		}
	}
	return peers
}

// RepositoryName returns the name of a machine's repository in a store: its NodeID, followed by its
// customer's code if it has one. A machine that moves to another customer thus begins a new
// repository, and takes no backups along.
func RepositoryName(d trust.Device) string {
	if d.Customer == "" {
		return d.ID.String()
	}
	return d.ID.String() + "-" + identity.CustomerCode(d.Customer)
}

// ParseRepositoryName is the reverse of RepositoryName. ok is false for any other name.
func ParseRepositoryName(name string) (node identity.NodeID, customer string, ok bool) {
	id, customer, hasCustomer := strings.Cut(name, "-")
	node, err := identity.ParseNodeID(id)
	validNode := err == nil && node.String() == id
	validCustomer := !hasCustomer || identity.ValidName(customer)
	return node, customer, validNode && validCustomer
}

// HeirOf returns the member that has inherited a repository from a machine that has left the mesh.
// ok is false if there is no heir, or if the heir does not currently belong to the repository's
// customer.
func (st Store) HeirOf(repository string, log *trust.Log) (_ trust.Device, ok bool) {
	oldID, customer, _ := ParseRepositoryName(repository)
	for _, inheritance := range st.GetInheritances() {
		if bytes.Equal(inheritance.GetOld(), oldID[:]) && len(inheritance.GetHeir()) == len(oldID) {
			old, _ := log.Device(oldID)
			heir, known := log.Device(identity.NodeID(inheritance.GetHeir()))
			isReplaced := old.Gone() && known && !heir.Gone()
			return heir, isReplaced && identity.CustomerCode(heir.Customer) == customer
		}
	}
	return trust.Device{}, false
}

// Location returns the store's folder, or the URL of its bucket. A store has exactly one of the two.
func (st Store) Location() string { return st.GetDir() + st.GetBucket() }

// CredentialsPurpose returns the purpose label with which a bucket's credentials are sealed. The
// label contains the bucket's URL, so the credentials cannot be unsealed for another bucket.
func CredentialsPurpose(st *snapshotv1.Store) string { return "warren backup store " + st.GetBucket() }
