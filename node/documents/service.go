package documents

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/view"
)

// maxAwait bounds how long a caller may wait for this controller to catch up.
const maxAwait = 10 * time.Second

// Service serves a controller's signed documents (settings such as alert rules, silences and jobs)
// to technicians' machines. Its errors need fault.Conversion.
//
// Access is checked for the kind of document, and then for each version. Both go by the reader's
// fleet.Scope: Name is the technician, or empty for a controller without one; All means access to
// every member; Manages lists the customers that they manage; and Confined means that some
// customers are hidden from them.
type Service struct {
	Keeper *Keeper
	// Roster returns the controller's list of the machines and of who may read them.
	Roster func() *fleet.Roster
	View   *view.Cache
	// AwaitsMembers reports whether this controller was restored, and waits for its members. It may
	// be nil.
	AwaitsMembers func() bool
	// Unheard returns the technicians' machines that have not connected since then. It may be nil.
	Unheard func() [][]byte
}

// Read returns the history of the named document, newest first, or without a name all current
// documents of the kind. It leaves out the versions that the reader may not see.
func (s Service) Read(ctx context.Context, req *fleetv1.ReadDocumentsRequest) (*fleetv1.ReadDocumentsResponse, error) {
	roster := s.Roster()
	reader := roster.Scope(rpc.RequestHeader(ctx))

	// Technicians may read the document about their own key's protection, to write its next
	// version.
	isOwn := req.GetKind() == document.KeyProtection && reader.Name != "" && req.GetName() == reader.Name
	if err := checkMayRead(reader, req.GetKind()); err != nil && !isOwn {
		return nil, err
	}

	set := s.Keeper.currentSet().Set
	now := time.Now()

	// Jobs are stored in a separate set. A hidden job looks like one that does not exist.
	if kind, _ := document.KindOf(req.GetKind()); kind.Job {
		set = s.Keeper.cfg.State().Snapshot().Jobs()
		job := set.History(document.Job, req.GetName())
		if len(job) > 0 && isHiddenFrom(job[0], reader) {
			return &fleetv1.ReadDocumentsResponse{Sequence: set.Sequence(), Now: now.UnixMilli()}, nil
		}
		if err := checkMayChangeJob(reader, job, req.Name != nil); err != nil {
			return nil, err
		}
	}

	versions := set.History(req.GetKind(), req.GetName())
	if req.Name == nil {
		versions = slices.DeleteFunc(slices.Collect(set.Newest()), func(v *document.Version) bool {
			isTooOld := req.GetMaxAgeMs() > 0 && now.Sub(v.Time).Milliseconds() > req.GetMaxAgeMs()
			isWanted := v.InForce(now) || v.Deleted && req.GetWithDeletions()
			return v.Kind != req.GetKind() || !isWanted || isTooOld
		})
	}

	out := &fleetv1.ReadDocumentsResponse{Sequence: set.Sequence(), Now: now.UnixMilli()}
	out.Floor = new(set.Floor())
	out.AwaitsMembers = s.AwaitsMembers != nil && s.AwaitsMembers()
	if s.Unheard != nil && req.GetKind() == document.Secret {
		out.Unheard = s.Unheard()
	}
	requests := s.newRequestReader(reader, set)
	for i, v := range versions {
		isHidden := isHiddenFrom(v, reader)
		if v.Kind == document.Request || v.Kind == document.RequestDecision {
			isHidden = !requests.sees(v.Name)
		}
		isNewest := i == 0 || req.Name == nil
		isCurrent := isNewest && v.InForce(now)
		if isHidden && isCurrent && mayKnowName(v, reader) {
			out.TakenNames = append(out.TakenNames, v.Name)
		}
		if isHidden || (v.Kind == fleet.SilenceDocument && !silenceConcernsReader(v, reader, roster)) {
			if i == 0 && req.Name != nil { // an earlier version would be mistaken for the current version
				break
			}
			continue
		}

		// The encrypted secrets are left out, unless an admin asks for those of the alert
		// receivers.
		stored := v.Public()
		if req.GetSealed() && reader.Admin && v.Kind == fleet.ReceiversDocument {
			stored = v.Whole()
		}
		raw, err := proto.Marshal(stored)
		if err != nil {
			return nil, err
		}
		out.Versions = append(out.Versions, raw)
	}
	return out, nil
}

// forEveryTechnician reports whether the kind's single document reveals nothing about any customer.
func forEveryTechnician(kind string) bool {
	return kind == document.Provider || kind == document.Packages
}

// checkMayRead returns an error unless the reader may read documents of that kind at all.
func checkMayRead(reader fleet.Scope, kind string) error {
	rules, known := document.KindOf(kind)
	isNonAdmin := reader.Name != "" && !reader.Admin
	readsAsManager := rules.Delegable && len(reader.Manages) > 0 // admins delegate the kind to managers
	switch {
	case !known:
		return fault.New(fault.Invalid, "there are no documents of kind %.40q", kind).Try("rules, receivers, storage, silence, search or report")
	case reader.Name == "" && !reader.All:
		return fault.New(fault.Denied, "no technician works from this machine").Try("again on a technician's machine").Says(fault.NoTechnician)
	case rules.Readers == document.Admins && isNonAdmin && !readsAsManager:
		return fault.New(fault.Denied, "technician %q is not an admin", reader.Name).
			Try("again on an admin's machine; warren technicians lists them").Says(fault.NotAdmin)
	case reader.Confined() && !rules.Named && !forEveryTechnician(kind):
		// A kind without names has a single document, which covers all customers.
		return fault.New(fault.Denied, "the %s file is for all customers, and technician %q sees only some", kind, reader.Name).Try("ask an admin").Says(fault.NotGranted)
	}
	return nil
}

// checkMayChangeJob restricts a job's documents to its author and admins, who read them in order to
// write the next version. Everybody else uses JobStoreService.
func checkMayChangeJob(reader fleet.Scope, job []*document.Version, named bool) error {
	switch {
	case !named:
		return fault.New(fault.Invalid, "jobs are not listed among the documents").Try("warren job list")
	case len(job) > 0 && !reader.Admin && reader.Name != job[0].Author:
		return fault.New(fault.Denied, "job %.8s belongs to %s", job[0].Name, job[0].Author).Try("ask %s or an admin", job[0].Author).Says(fault.BelongsTo, job[0].Author)
	}
	return nil
}

// silenceConcernsReader reports whether a silence, which mutes alerts, is the reader's own, or
// covers a machine that both its author and the reader may read.
func silenceConcernsReader(v *document.Version, reader fleet.Scope, roster *fleet.Roster) bool {
	readsEverything := reader.Admin || (reader.All && reader.Name == "")
	if readsEverything || reader.Name == v.Author || v.Deleted {
		return true
	}

	var silence fleetv1.Silence
	if proto.Unmarshal(v.Body, &silence) != nil { // its targets are unknown, so it could concern anybody
		return reader.All && !reader.Confined()
	}

	// Hide a silence that would reveal a hidden customer. For a silence about the asset register
	// rather than about machines, that check alone decides.
	if hidden := roster.IsSilenceHidden(reader, &silence, v.Author, v.Time.UnixMilli()); hidden || silence.Register != nil {
		return !hidden
	}

	// Access to every member does not include the devices without an agent.
	isMember := func(id string) bool { return fleet.SourceOf(id) == "" }
	if reader.All && (len(silence.GetMachines()) == 0 || slices.ContainsFunc(silence.GetMachines(), isMember)) {
		return true
	}

	author := roster.ScopeOf(v.Author)
	bothMayRead := func(id string) bool { return reader.Has(id) && author.Has(id) }
	if slices.ContainsFunc(silence.GetMachines(), bothMayRead) {
		return true
	}

	// A maintenance window may also select machines by tag, site or customer.
	return silence.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE && slices.ContainsFunc(slices.Collect(roster.Devices()), func(m *fleetv1.Machine) bool {
		return bothMayRead(m.GetId()) && fleet.GroupsOf(&silence).Match(m.GetTags(), m.GetSite(), m.GetCustomer())
	})
}

// Await returns once this controller has applied a revision of the replicated state, so that a
// writer can read its own write.
func (s Service) Await(ctx context.Context, req *fleetv1.AwaitDocumentsRequest) (*fleetv1.AwaitDocumentsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, maxAwait)
	defer cancel()
	for {
		replica := s.Keeper.cfg.State()
		changed := replica.Watch()
		if replica.Revision() >= req.GetRevision() {
			return &fleetv1.AwaitDocumentsResponse{}, nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return nil, fault.New(fault.Unavailable, "this controller is behind the others").Try("warren controllers").Says(fault.ControllerNotReady)
		}
	}
}
