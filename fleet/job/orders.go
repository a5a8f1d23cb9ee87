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

// This file has the checks of a job for devices without an agent. Such a device comes from a
// source, such as an MQTT broker or a cloud account, and all sensors or virtual machines of one
// source are a device set. A poller is the machine that acts on them. A job either lists each
// device as a leaf of a signed Merkle tree, whose field Sealed holds the encoded device, or is a
// standing job, whose scope selects devices.

// MaxRuns and MaxSubmit limit one SubmitMany call, which hands a poller the runs of a job for many
// devices without an agent: at most MaxRuns runs, in MaxSubmit bytes.
const MaxRuns, MaxSubmit = 1000, 2 << 20

// ErrNotCovered is a poller's refusal of a standing job for a device outside the job's scope.
var ErrNotCovered = errors.New("the job's scope does not cover the device")

// Program is a stream to the poller program, the process that talks to devices. It is sent orders
// (runs to start or stop), and responds with steps (their progress). One goroutine sends, and one
// receives.
type Program interface {
	Send(*agentlessv1.Orders) error
	Receive() (*agentlessv1.Steps, error)
}

// Bundle merges the requests for several devices into one. All must be for the same version of
// the same job.
func Bundle(requests []*jobv1.SubmitRequest) *jobv1.SubmitManyRequest {
	out := &jobv1.SubmitManyRequest{}
	for _, req := range requests {
		a := req.GetAssignment()
		out.Manifest = a.GetManifest()
		out.Work = a.GetWork()
		out.Runs = append(out.Runs, &jobv1.PolledRun{Index: a.GetIndex(), Sealed: a.GetSealed(), Proof: a.GetProof(), Run: req.GetRun(), Alert: req.GetAlert()})
	}
	return out
}

// OnlyPolled reports whether the work is for sensors or virtual machines, so that no mesh member
// can be its target.
func OnlyPolled(w *jobv1.Work) bool {
	worksWithoutAgent := PolledAction(w) != ""
	return worksWithoutAgent && !strings.HasPrefix(w.GetAction().GetName(), "power.") // members have power actions too
}

// Covers reports whether a scope covers a device without an agent, ignoring the scope's filter.
// tags, site and customer come from the device's source.
func Covers(s *jobv1.Scope, device string, tags []string, site, customer string) bool {
	return s.GetAgentless() && (inGroups(s, tags, site, customer) ||
		slices.Contains(s.GetDevices(), device) || slices.Contains(s.GetDevices(), fleet.SourceOf(device)))
}

// listsFewDevices reports whether a scope only lists single devices, and at most largeJob of them.
func listsFewDevices(s *jobv1.Scope) bool {
	isSource := func(id string) bool { return fleet.SourceOf(id) == "" } // only a device's ID has a source
	return !s.GetAll() && len(s.GetTags())+len(s.GetSites())+len(s.GetCustomers()) == 0 &&
		len(s.GetDevices()) <= largeJob && !slices.ContainsFunc(s.GetDevices(), isSource)
}

// ClaimsDeviceSet reports whether a target's leaf claims to be a device of a device set.
func ClaimsDeviceSet(sealed []byte) bool { return InDeviceSet(claimedDevice(sealed)) }

// claimedDevice returns the device that a target's leaf describes, or nil. It checks no proof.
func claimedDevice(sealed []byte) *jobv1.Polled {
	return decodePolled(sealed, func(identity.NodeID) bool { return true })
}

// AcceptForDeviceSets makes the checks that all runs of a job on device sets share: manifest,
// author and work. Even with an error, j has the fields that were established before it.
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

// Device returns the device that a run is for, or nil. If the job lists its targets, the run has
// to prove that the device is listed. If it has a scope, any device is returned, for Gate to check.
func (h Header) Device(run *jobv1.PolledRun) *jobv1.Polled {
	if h.GetScope().GetAgentless() {
		return claimedDevice(run.GetSealed())
	}
	return h.provenDevice(&jobv1.Assignment{Index: run.GetIndex(), Sealed: run.GetSealed(), Proof: run.GetProof()})
}

// Gate returns a function that authorises the job on a device of this poller: the job must have the
// signatures that it needs, the policy must let its author act on the device, and its scope, if
// any, must cover the device. The function caches the policy's decision for each source, so use it
// only briefly and from one goroutine.
func (p Plan) Gate(h Header) func(device string) error {
	_, refusal := p.Author(h)
	if p.AuthoriseOn == nil {
		refusal = ErrNotTarget
	}

	type decision struct {
		groups Machine // the source's tags, site and customer
		err    error
	}
	bySource := map[string]decision{}
	return func(device string) error {
		if refusal != nil {
			return refusal
		}

		sourceID := device[:fleet.SourceIDLength]
		source, cached := bySource[sourceID]
		if !cached {
			if source.err = p.AuthoriseOn(h.GetAuthor(), device); source.err == nil {
				source.groups = p.GroupsOf(device)
			}
			bySource[sourceID] = source
		}

		if source.err == nil && h.GetScope() != nil && !Covers(h.GetScope(), device, source.groups.Tags, source.groups.Site, source.groups.Customer) {
			return ErrNotCovered
		}
		return source.err
	}
}
