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
)

// maxAwait bounds how long a caller may wait for this controller to catch up.
const maxAwait = 10 * time.Second

// Service serves a controller's signed documents to technicians' machines. Its errors need
// fault.Conversion.
type Service struct {
	Keeper *Keeper
	Roster func() *fleet.Roster
}

// Read implements DocumentStoreService.
func (s Service) Read(ctx context.Context, req *fleetv1.ReadDocumentsRequest) (*fleetv1.ReadDocumentsResponse, error) {
	roster := s.Roster()
	scope := roster.Scope(rpc.RequestHeader(ctx))
	// Technicians may read their own key protection document, in order to write its next version.
	isOwn := req.GetKind() == document.KeyProtection && scope.Name != "" && req.GetName() == scope.Name
	if err := checkMayRead(scope, req.GetKind()); err != nil && !isOwn {
		return nil, err
	}

	set := s.Keeper.currentSet().Set
	now := time.Now()
	if kind, _ := document.KindOf(req.GetKind()); kind.Job {
		set = s.Keeper.cfg.State().Snapshot().Jobs()
		job := set.History(document.Job, req.GetName())
		if len(job) > 0 && isHiddenFrom(job[0], scope) {
			return &fleetv1.ReadDocumentsResponse{Sequence: set.Sequence(), Now: now.UnixMilli()}, nil
		}
		if err := checkMayChangeJob(scope, job, req.Name != nil); err != nil {
			return nil, err
		}
	}

	versions := set.History(req.GetKind(), req.GetName())
	if req.Name == nil {
		versions = slices.DeleteFunc(slices.Collect(set.Newest()), func(v *document.Version) bool {
			return v.Kind != req.GetKind() || !v.InForce(now)
		})
	}

	out := &fleetv1.ReadDocumentsResponse{Sequence: set.Sequence(), Now: now.UnixMilli()}
	for i, v := range versions {
		isHidden := isHiddenFrom(v, scope)
		isNewest := i == 0 || req.Name == nil
		isCurrent := isNewest && v.InForce(now)
		if isHidden && isCurrent && takesManagedName(v, scope) {
			out.TakenNames = append(out.TakenNames, v.Name)
		}
		if isHidden || (v.Kind == fleet.SilenceDocument && !silenceConcernsReader(v, scope, roster)) {
			if i == 0 && req.Name != nil { // an earlier version would be mistaken for the current version
				break
			}
			continue
		}

		stored := v.Public()
		if req.GetSealed() && scope.Admin && v.Kind == fleet.ReceiversDocument {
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

// checkMayRead returns an error unless the caller is among the Readers of the kind.
func checkMayRead(scope fleet.Scope, kind string) error {
	rules, known := document.KindOf(kind)
	isNonAdmin := scope.Name != "" && !scope.Admin
	readsAsManager := rules.Delegable && len(scope.Manages) > 0
	switch {
	case !known:
		return fault.New(fault.Invalid, "there are no documents of kind %.40q", kind).Try("rules, receivers, storage, silence, search or report")
	case scope.Name == "" && !scope.All:
		return fault.New(fault.Denied, "no technician works from this machine").Try("again on a technician's machine").Says(fault.NoTechnician)
	case rules.Readers == document.Admins && isNonAdmin && !readsAsManager:
		return fault.New(fault.Denied, "technician %q is not an admin", scope.Name).
			Try("again on an admin's machine; warren technicians lists them").Says(fault.NotAdmin)
	case scope.Confined() && !rules.Named && !forEveryTechnician(kind):
		return fault.New(fault.Denied, "the %s file is for all customers, and technician %q sees only some", kind, scope.Name).Try("ask an admin")
	}
	return nil
}

// checkMayChangeJob restricts a job's documents to its author and admins, who read them in order to
// write the next version. Everybody else uses JobStoreService.
func checkMayChangeJob(scope fleet.Scope, job []*document.Version, named bool) error {
	switch {
	case !named:
		return fault.New(fault.Invalid, "jobs are not listed among the documents").Try("warren job list")
	case len(job) > 0 && !scope.Admin && scope.Name != job[0].Author:
		return fault.New(fault.Denied, "job %.8s belongs to %s", job[0].Name, job[0].Author).Try("ask %s or an admin", job[0].Author)
	}
	return nil
}

// silenceConcernsReader reports whether a silence is the reader's own, or covers a machine that
// both its author and the reader may read.
func silenceConcernsReader(v *document.Version, reader fleet.Scope, roster *fleet.Roster) bool {
	readsEverything := reader.Admin || (reader.All && reader.Name == "")
	if readsEverything || reader.Name == v.Author || v.Deleted {
		return true
	}

	var s fleetv1.Silence
	if proto.Unmarshal(v.Body, &s) != nil {
		return reader.All && !reader.Confined()
	}
	if hidden := roster.HiddenSilence(reader, &s, v.Author, v.Time.UnixMilli()); hidden || s.Register != nil {
		return !hidden
	}

	// Access to every member does not include the devices without an agent.
	ofMember := func(id string) bool { return fleet.SourceOf(id) == "" }
	if reader.All && (len(s.GetMachines()) == 0 || slices.ContainsFunc(s.GetMachines(), ofMember)) {
		return true
	}

	author := roster.ScopeOf(v.Author)
	shared := func(id string) bool { return reader.Has(id) && author.Has(id) }
	if slices.ContainsFunc(s.GetMachines(), shared) {
		return true
	}
	return s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE && slices.ContainsFunc(slices.Collect(roster.Devices()), func(m *fleetv1.Machine) bool {
		return shared(m.GetId()) && fleet.GroupsOf(&s).Match(m.GetTags(), m.GetSite(), m.GetCustomer())
	})
}

// Await implements DocumentStoreService.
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
			return nil, fault.New(fault.Unavailable, "this controller is behind the others").Try("warren controllers")
		}
	}
}
