package job

import (
	"errors"
	"slices"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/mesh/identity"
)

// One call hands a poller at most MaxRuns runs, in MaxSubmit bytes.
const MaxRuns, MaxSubmit = 1000, 2 << 20

// ErrNotCovered is why a poller refuses a standing job for a device.
var ErrNotCovered = errors.New("the job's scope does not cover the device")

// Program is a stream to the poller program. One goroutine sends, and one receives.
type Program interface {
	Send(*agentlessv1.Orders) error
	Receive() (*agentlessv1.Steps, error)
}

// Bundle makes one request of those for several devices. They are of one version of a job.
func Bundle(all []*jobv1.SubmitRequest) *jobv1.SubmitManyRequest {
	out := &jobv1.SubmitManyRequest{}
	for _, req := range all {
		a := req.GetAssignment()
		out.Manifest = a.GetManifest()
		out.Work = a.GetWork()
		out.Runs = append(out.Runs, &jobv1.PolledRun{Index: a.GetIndex(), Sealed: a.GetSealed(), Proof: a.GetProof(), Run: req.GetRun(), Alert: req.GetAlert()})
	}
	return out
}

// OnlyPolled tells whether work is for sensors or virtual machines, so that no member does it.
func OnlyPolled(w *jobv1.Work) bool {
	return PolledAction(w) != "" && !strings.HasPrefix(w.GetAction().GetName(), "power.")
}

// Covers tells whether a scope covers a device without an agent, leaving its filter aside.
// The groups are those of the device's source.
func Covers(s *jobv1.Scope, device string, tags []string, site, customer string) bool {
	return s.GetAgentless() && (inGroups(s, tags, site, customer) ||
		slices.Contains(s.GetDevices(), device) || slices.Contains(s.GetDevices(), fleet.SourceOf(device)))
}

// fewDevices reports whether a scope only lists single devices, and at most largeJob of them.
func fewDevices(s *jobv1.Scope) bool {
	isSource := func(id string) bool { return fleet.SourceOf(id) == "" }
	return !s.GetAll() && len(s.GetTags())+len(s.GetSites())+len(s.GetCustomers()) == 0 &&
		len(s.GetDevices()) <= largeJob && !slices.ContainsFunc(s.GetDevices(), isSource)
}

// ClaimsDeviceSet reports whether a leaf says that it is a device of a device set.
func ClaimsDeviceSet(sealed []byte) bool { return InDeviceSet(claimedIn(sealed)) }

// claimedIn is the device that a leaf describes, without any proof; nil if it describes none.
func claimedIn(sealed []byte) *jobv1.Polled {
	return polledIn(sealed, func(identity.NodeID) bool { return true })
}

// AcceptForDeviceSets checks what the runs of a job on device sets have in common. With an error,
// what could be established is filled in all the same.
func (p Plan) AcceptForDeviceSets(a *jobv1.Assignment) (j Accepted, err error) {
	if j.Header, err = OpenManifest(a.GetManifest()); err != nil {
		return j, err
	}
	if j.Author, err = p.Author(j.Header); err != nil {
		return j, err
	}
	if j.Work, err = j.openWork(a.GetWork()); err != nil {
		return j, err
	}
	return j, CheckPolled(j.Manifest, j.Work)
}

// Device gives the device that a run is for, or nil. Where the job lists its targets, the run has
// to prove that it is one. For a scope any device will do, and Gate then checks it.
func (h Header) Device(run *jobv1.PolledRun) *jobv1.Polled {
	if h.GetScope().GetAgentless() {
		return claimedIn(run.GetSealed())
	}
	return h.assigned(&jobv1.Assignment{Index: run.GetIndex(), Sealed: run.GetSealed(), Proof: run.GetProof()})
}

// Gate gives a function that checks author, grant and scope for a device of this poller. It asks
// once for each source, so it is for one moment and one goroutine.
func (p Plan) Gate(h Header) func(device string) error {
	_, refusal := p.Author(h)
	if p.AuthoriseOn == nil {
		refusal = ErrNotTarget
	}
	type answer struct {
		groups Machine
		err    error
	}
	sources := map[string]answer{}
	return func(device string) error {
		if refusal != nil {
			return refusal
		}
		s, asked := sources[device[:fleet.SourceIDLength]]
		if !asked {
			if s.err = p.AuthoriseOn(h.GetAuthor(), device); s.err == nil {
				s.groups = p.GroupsOf(device)
			}
			sources[device[:fleet.SourceIDLength]] = s
		}
		if s.err == nil && h.GetScope() != nil && !Covers(h.GetScope(), device, s.groups.Tags, s.groups.Site, s.groups.Customer) {
			return ErrNotCovered
		}
		return s.err
	}
}
