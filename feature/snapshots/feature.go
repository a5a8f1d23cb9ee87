package snapshots

import (
	"net/http"
	"sync"

	"warren/api/warren/job/v1/jobv1connect"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/feature/snapshots/agent"
	"warren/feature/snapshots/holder"
	"warren/feature/snapshots/manage"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/status"
	"warren/feature/snapshots/store"
	"warren/fleet/update"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/host"
)

// Snapshots is the backup feature of one node. Feature may be called on the zero value.
type Snapshots struct {
	member member.Member
	agent  *agent.Agent
	stores *store.Stores
	// heldBackups keeps the backups that controllers leave on this machine.
	heldBackups *holder.Folder
	// status is nil except on controllers.
	status *status.Controller
}

// Feature returns the declaration that the node mounts.
func (s *Snapshots) Feature() host.Feature {
	return host.Feature{
		Open:         s.open,
		Parts:        s.parts,
		Wants:        s.member.Wants,
		BackupStores: s.member.StoreMachines,
		Local:        s.localRoutes,
		Peer:         s.peerRoutes,
		Controller:   func() []controller.Route { return s.status.Routes() }, // status is set only in open
		Offboarding:  manage.Offboarding(&s.member),
		Renaming:     manage.Service{Member: &s.member}.PlansAffectedBy,

		ControllerBackup: s.describeControllerBackups,
	}
}

func (s *Snapshots) open(h host.Host) {
	s.member.Open(h)
	s.agent = agent.New(&s.member)
	s.stores = store.New(&s.member)
	s.heldBackups = &holder.Folder{Dir: h.Machine.Files.Dir().ControllerBackups(), IndexFile: s.member.StatePath("held.json"), Self: h.Machine.ID, Trust: s.member.Trust}

	if err := s.heldBackups.ArchiveFormerMesh(); err != nil {
		s.member.Log.Warn("the backups of an earlier mesh were not set aside", "err", err)
	}
	if h.Controller != nil {
		s.status = status.New(&s.member)
	}

	s.member.FillReport = func(r *snapshotv1.Report) {
		s.agent.FillReport(r)
		s.stores.FillReport(r)
	}
	s.member.PeerHandler = sync.OnceValue(func() http.Handler {
		mux := http.NewServeMux()
		for _, r := range s.peerRoutes() {
			mux.Handle(r.Path, r.Handler)
		}
		return mux
	})
}

func (s *Snapshots) parts() ([]host.Part, error) {
	return []host.Part{
		{Name: "backup plans", Run: s.member.Run},
		{Name: "backups", Run: s.agent.Run},
		{Name: "backup stores", Run: s.stores.Run},
		{Name: "backup status", On: host.OnController, Run: s.status.Run},
		{Name: "controller backups", On: host.OnController, Run: s.status.RunCopies, Problems: s.status.Problems},
	}, nil
}

func (s *Snapshots) localRoutes(local host.Local) []host.Route {
	service := manage.Service{Member: &s.member}
	return []host.Route{host.Service(rpc.Service(snapshotv1connect.RegisterSnapshotServiceHandler).Handler(service, local.Options()))}
}

// peerRoutes returns the routes on the peer port. The routes marked Limited are also open to a
// machine whose tunnel to this machine exists only for backups.
func (s *Snapshots) peerRoutes() []host.Route {
	options := host.PeerOptions(host.MaxPeerMessage)
	storesPath, storesHandler := rpc.Service(snapshotv1connect.RegisterStoreServiceHandler).Handler(s.stores, options...)
	resticBuilds := update.NewStore(s.member.StatePath(member.ProgramsFolder))
	_, buildsHandler := rpc.Service(jobv1connect.RegisterPackageServiceHandler).Handler(resticBuilds, controller.BulkOptions()...)
	copiesHandler := http.HandlerFunc(s.stores.ServeCopies)

	routes := []host.Route{
		host.Service(rpc.Service(snapshotv1connect.RegisterAgentServiceHandler).Handler(s.agent, options...)),
		{Path: storesPath, Handler: storesHandler, Limited: true},
		{Path: member.RepositoryPath, Handler: http.HandlerFunc(s.stores.ServeRepository), Limited: true},
		{Path: jobv1connect.PackageServiceReadProcedure, Handler: buildsHandler, Limited: true},
		{Path: "PUT " + member.CopiesPath + "{store}/{$}", Handler: copiesHandler},
		{Path: "GET " + member.CopiesPath + "{store}/{file}", Handler: copiesHandler},
	}
	for _, pattern := range holder.Routes() {
		routes = append(routes, host.Route{Path: pattern, Handler: s.heldBackups})
	}

	return routes
}
