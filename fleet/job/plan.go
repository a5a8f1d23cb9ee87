package job

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/mesh/identity"
)

// Each machine decides for itself whether to run a job, and does not trust the node that delivers
// it. It receives an assignment: the signed manifest, the work and, if the job lists its targets, a
// proof that the machine is among them. Other jobs have a scope, which selects machines by ID, tag,
// site or customer. Members come from the trust log, the mesh's signed history. A polled device has
// no agent, so a machine (its poller) accepts jobs on its behalf.

// A job for more than this many machines, and more than a quarter of the fleet,
// needs a second signature in a mesh of several admins.
const largeJob = 10

// Reasons, other than the policy, for which a machine refuses a well-formed job.
var (
	ErrStranger      = errors.New("the job's author is not a technician of this mesh")
	ErrNotTarget     = errors.New("this machine is not a target of the job")
	ErrOtherCustomer = errors.New("the script belongs to a customer, and this is none of their machines")
	ErrLeftCustomer  = errors.New("the job is for a customer to whom the machine no longer belongs")
	ErrNeedsSecond   = errors.New("a job for this many machines needs the signature of a second admin")
)

// Machine is the signed record of a machine that can run jobs.
type Machine struct {
	ID             identity.NodeID
	Tags           []string
	Site, Customer string
	// Approver is the name of the technician who admitted the machine.
	Approver string
}

// In reports whether a scope covers the machine, ignoring the scope's filter.
func (m Machine) In(s *jobv1.Scope) bool {
	return !s.GetAgentless() && (inGroups(s, m.Tags, m.Site, m.Customer) ||
		slices.ContainsFunc(s.GetNodes(), func(id []byte) bool { return bytes.Equal(id, m.ID[:]) }))
}

func inGroups(s *jobv1.Scope, tags []string, site, customer string) bool {
	g := fleet.GroupsOf(s)
	// An empty name in a scope must not match every machine without a site or a customer.
	if site == "" {
		g.Sites = nil
	}
	if customer == "" {
		g.Customers = nil
	}
	return s.GetAll() || g.Match(tags, site, customer)
}

// RunsFor reports whether the work may run on a machine whose customer label is label.
func RunsFor(w *jobv1.Work, label string) bool {
	return Belongs(label, w.GetScript().GetCustomer())
}

// Belongs reports whether a machine whose customer label is label may run a job that is restricted
// to the customer with the given code. An empty code means no restriction.
func Belongs(label, code string) bool { return code == "" || identity.SameCustomer(code, label) }

// Technician is a person whose key is currently valid in the mesh.
type Technician struct {
	Key   ed25519.PublicKey
	Name  string
	Node  identity.NodeID
	Admin bool
}

// Members lists the current technicians and machines of a mesh, according to its trust log.
type Members struct {
	Mesh        identity.MeshID
	Technicians []Technician
	// Machines leaves out WireGuard clients, and private and unconfirmed machines.
	Machines iter.Seq[Machine]
}

// Technician returns the technician who has the given key.
func (ms Members) Technician(key []byte) (Technician, bool) {
	i := slices.IndexFunc(ms.Technicians, func(t Technician) bool { return bytes.Equal(t.Key, key) })
	if i < 0 {
		return Technician{}, false
	}
	return ms.Technicians[i], true
}

// NeedsSecond reports whether a job is so large that it needs a second signature; see largeJob.
//
// The targets of a scope are the machines that it covers now. Devices without an agent count as
// targets but not towards the fleet's size, since no machine can verify how many there are. So a
// scope of such devices counts as large unless it lists them. If the author is not an admin, the
// machines that the author admitted do not count towards the fleet's size, since they may be
// dummies.
func (ms Members) NeedsSecond(m *jobv1.Manifest) bool {
	admins := 0
	for _, t := range ms.Technicians {
		if t.Admin {
			admins++
		}
	}

	hasFewTargets := m.GetScope() == nil && m.GetTargetCount() <= largeJob
	if admins < 2 || hasFewTargets {
		return false
	}
	if m.GetScope().GetAgentless() {
		return !listsFewDevices(m.GetScope())
	}

	fleetSize := 0
	targets := int(m.GetTargetCount())
	author, known := ms.Technician(m.GetAuthor())
	for machine := range ms.Machines {
		if !known || author.Admin || machine.Approver != author.Name {
			fleetSize++
		}
		if machine.In(m.GetScope()) {
			targets++
		}
	}

	return targets > largeJob && 4*targets > fleetSize
}

// Approver returns an admin, other than the author, who has signed the job.
func (ms Members) Approver(h Header) (Technician, bool) {
	for _, key := range h.Signers {
		if t, ok := ms.Technician(key); ok && t.Admin && !bytes.Equal(key, h.GetAuthor()) {
			return t, true
		}
	}
	return Technician{}, false
}

// Author checks that a job has the signatures that it needs, and returns its author.
func (ms Members) Author(h Header) (Technician, error) {
	author, known := ms.Technician(h.GetAuthor())
	if !known || !bytes.Equal(h.GetMesh(), ms.Mesh[:]) {
		return Technician{}, ErrStranger
	}
	if _, approved := ms.Approver(h); !approved && ms.NeedsSecond(h.Manifest) {
		return author, ErrNeedsSecond
	}
	return author, nil
}

// Plan has the membership and policy by which one machine decides whether to accept a job.
type Plan struct {
	Members
	Self Machine
	// Authorise asks the policy whether a technician may run jobs here as a user.
	Authorise func(technician ed25519.PublicKey, user string) error
	// AuthoriseOn asks the policy whether a technician may run jobs on a device that this machine
	// polls. If it is nil, all such jobs are refused.
	AuthoriseOn func(technician ed25519.PublicKey, device string) error
	// GroupsOf returns the tags, site and customer in the signed source of a polled device. It must
	// be set if AuthoriseOn is.
	GroupsOf func(device string) Machine
	// Signed is the time of the trust log's newest entry; zero is unknown.
	Signed time.Time
	// Explain adds other possible causes to an ErrStranger. It may be nil.
	Explain func(error) error
}

// Accepted is a job that this machine may run.
type Accepted struct {
	Header
	Work   *jobv1.Work
	Author Technician
	// Polled is set if the run is for a device without an agent. No part of the job may then be
	// executed on this machine itself.
	Polled *jobv1.Polled

	sealed []byte // the job's secrets, encrypted to this machine
}

// Accept checks signatures, targets and policy, and is called again before each run. The runner
// decides when a run is due and whether it has run before. Even with an error, j has the fields
// that were established before it.
func (p Plan) Accept(a *jobv1.Assignment) (j Accepted, err error) {
	if j.Header, err = OpenManifest(a.GetManifest()); err != nil {
		return j, err
	}
	if j.Author, err = p.Author(j.Header); err != nil {
		if errors.Is(err, ErrStranger) && p.Explain != nil {
			err = p.Explain(err)
		}
		return j, err
	}

	if j.Polled = j.provenDevice(a); j.Polled != nil {
		return p.acceptPolled(j, a)
	}
	if !p.isTarget(j.Manifest, a) {
		return j, ErrNotTarget
	}

	if j.Work, err = j.openWork(a.GetWork()); err != nil {
		return j, err
	}
	if OnlyPolled(j.Work) { // work for sensors or virtual machines
		return j, ErrNotTarget
	}
	if !RunsFor(j.Work, p.Self.Customer) {
		return j, ErrOtherCustomer
	}
	if !Belongs(p.Self.Customer, a.GetCustomer()) {
		return j, ErrLeftCustomer
	}

	j.sealed = a.GetSealed()
	return j, p.Authorise(j.Author.Key, j.GetUser())
}

// isTarget reports whether this machine is in the job's scope, or proven to be a listed target.
func (p Plan) isTarget(m *jobv1.Manifest, a *jobv1.Assignment) bool {
	if scope := m.GetScope(); scope != nil {
		return p.Self.In(scope)
	}
	return provesTarget(m, a, p.Self.ID[:])
}

// acceptPolled finishes Accept for a device without an agent.
func (p Plan) acceptPolled(j Accepted, a *jobv1.Assignment) (_ Accepted, err error) {
	if PollerOf(j.Polled) != p.Self.ID || p.AuthoriseOn == nil {
		return j, ErrNotTarget
	}

	if j.Work, err = j.openWork(a.GetWork()); err != nil {
		return j, err
	}
	if err := CheckPolled(j.Manifest, j.Work); err != nil {
		return j, err
	}
	return j, p.AuthoriseOn(j.Author.Key, j.Polled.GetDevice())
}

// Reopen decodes an assignment that was accepted earlier, without checking it against the current
// plan. It is for a run that has already started.
func Reopen(a *jobv1.Assignment) (j Accepted, err error) {
	if j.Header, err = OpenManifest(a.GetManifest()); err == nil {
		j.Polled = j.provenDevice(a)
		j.Work, err = j.openWork(a.GetWork())
	}
	j.sealed = a.GetSealed()
	return j, err
}

// Secrets unseals the secrets that the work names.
func (j Accepted) Secrets(key identity.NodeKey) (map[string]string, error) {
	if len(j.Work.GetSecrets()) == 0 {
		return nil, nil
	}

	secrets := &jobv1.Secrets{}
	encoded, err := key.Unseal(sealPurpose(j.Manifest), j.sealed)
	if err == nil {
		err = proto.Unmarshal(encoded, secrets)
	}
	if err != nil {
		return nil, fmt.Errorf("unseal the job's secrets: %w", err)
	}

	out := map[string]string{}
	for _, name := range j.Work.GetSecrets() {
		out[name] = secrets.GetValues()[name]
	}
	return out, nil
}
