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

// A job for more than this many machines, and more than a quarter of the fleet,
// needs a second signature in a mesh of several admins.
const largeJob = 10

// What a machine refuses a well-formed job for, besides its policy.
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
	// Approver is the name of the technician who has let it in.
	Approver string
}

// In tells whether a scope covers the machine, leaving its filter aside.
func (m Machine) In(s *jobv1.Scope) bool {
	return !s.GetAgentless() && (inGroups(s, m.Tags, m.Site, m.Customer) ||
		slices.ContainsFunc(s.GetNodes(), func(id []byte) bool { return bytes.Equal(id, m.ID[:]) }))
}

func inGroups(s *jobv1.Scope, tags []string, site, customer string) bool {
	g := fleet.GroupsOf(s)
	// An empty name in a scope must not run a job on all machines that have none.
	if site == "" {
		g.Sites = nil
	}
	if customer == "" {
		g.Customers = nil
	}
	return s.GetAll() || g.Match(tags, site, customer)
}

// RunsFor tells whether work may run on a machine with a customer's label.
func RunsFor(w *jobv1.Work, label string) bool {
	return Belongs(label, w.GetScript().GetCustomer())
}

// Belongs tells whether a machine with a customer's label may run what is tied to a code. The
// empty code ties it to nobody.
func Belongs(label, code string) bool { return code == "" || identity.SameCustomer(code, label) }

// Technician is a person in force.
type Technician struct {
	Key   ed25519.PublicKey
	Name  string
	Node  identity.NodeID
	Admin bool
}

// Members are those of a mesh who are in force, by its trust log.
type Members struct {
	Mesh        identity.MeshID
	Technicians []Technician
	// Machines leaves out WireGuard clients, and private and unconfirmed machines.
	Machines iter.Seq[Machine]
}

// Technician finds the person with a key.
func (ms Members) Technician(key []byte) (Technician, bool) {
	i := slices.IndexFunc(ms.Technicians, func(t Technician) bool { return bytes.Equal(t.Key, key) })
	if i < 0 {
		return Technician{}, false
	}
	return ms.Technicians[i], true
}

// NeedsSecond tells whether one signature is too few for a job. A scope counts with
// the machines that it covers now. Devices without an agent count as targets, but not
// towards the fleet, since no machine can verify how many there are. So a scope of
// theirs counts as large unless it lists them. The machines that a manager has let in are no
// part of the fleet for that manager's jobs, since they may be dummies.
func (ms Members) NeedsSecond(m *jobv1.Manifest) bool {
	admins := 0
	for _, t := range ms.Technicians {
		if t.Admin {
			admins++
		}
	}
	if admins < 2 || m.GetScope() == nil && m.GetTargetCount() <= largeJob {
		return false
	}
	if m.GetScope().GetAgentless() {
		return !fewDevices(m.GetScope())
	}
	fleet := 0
	targets := int(m.GetTargetCount())
	author, known := ms.Technician(m.GetAuthor())
	for machine := range ms.Machines {
		if !known || author.Admin || machine.Approver != author.Name {
			fleet++
		}
		if machine.In(m.GetScope()) {
			targets++
		}
	}
	return targets > largeJob && 4*targets > fleet
}

// Approver is an admin other than the author who has signed the job.
func (ms Members) Approver(h Header) (Technician, bool) {
	for _, key := range h.Signers {
		if t, ok := ms.Technician(key); ok && t.Admin && !bytes.Equal(key, h.GetAuthor()) {
			return t, true
		}
	}
	return Technician{}, false
}

// Author checks that a job is signed as it has to be, and gives its author.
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

// Plan is what one machine decides by.
type Plan struct {
	Members
	Self Machine
	// Authorise asks the policy whether a technician may run jobs here as a user.
	Authorise func(technician ed25519.PublicKey, user string) error
	// AuthoriseOn asks it whether they may run jobs on a device that this machine polls.
	// Where it is nil, they may not.
	AuthoriseOn func(technician ed25519.PublicKey, device string) error
	// GroupsOf gives the tags, site and customer in the signed source of such a device. It is
	// needed with AuthoriseOn.
	GroupsOf func(device string) Machine
	// Signed is the time of the trust log's newest entry; zero is unknown.
	Signed time.Time
	// Explain adds to the refusal of an author what else may have caused it. It may be nil.
	Explain func(error) error
}

// Accepted is a job that this machine may run.
type Accepted struct {
	Header
	Work   *jobv1.Work
	Author Technician
	// Polled is the device without an agent that the run is for. Nothing of the job may
	// then be done on this machine.
	Polled *jobv1.Polled

	sealed []byte
}

// Accept checks signatures, targets and policy. It is asked again before each run.
// When a run is due, and whether it has run before, is for the runner to know. With
// an error, what could be established is filled in all the same.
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
	if j.Polled = j.assigned(a); j.Polled != nil {
		return p.acceptPolled(j, a)
	}
	if scope := j.GetScope(); scope != nil && !p.Self.In(scope) || scope == nil && !listed(j.Manifest, a, p.Self.ID[:]) {
		return j, ErrNotTarget
	}
	if j.Work, err = j.openWork(a.GetWork()); err != nil {
		return j, err
	}
	if OnlyPolled(j.Work) {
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

// Reopen reads an assignment that was accepted before, whatever the plan says now.
// It is for a run that has started already.
func Reopen(a *jobv1.Assignment) (j Accepted, err error) {
	if j.Header, err = OpenManifest(a.GetManifest()); err == nil {
		j.Polled = j.assigned(a)
		j.Work, err = j.openWork(a.GetWork())
	}
	j.sealed = a.GetSealed()
	return j, err
}

// Secrets unseals those that the work names.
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
