package manage

import (
	"context"
	"crypto/ed25519"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/feature/snapshots/status"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
)

// answerTimeout is how long a member may take to send its report. A controller gets twice as long
// for its list.
const answerTimeout = 5 * time.Second

// Service implements SnapshotService. The local API calls it only once this machine has joined a mesh.
type Service struct{ *member.Member }

// List implements SnapshotService. It returns the rows that the caller may see and the request selects.
func (s Service) List(ctx context.Context, req *snapshotv1.ListRequest) (*snapshotv1.ListResponse, error) {
	list, err := s.allRows(ctx)
	if err != nil {
		return nil, err
	}
	s.markHeirs(ctx, list.GetRows())
	if len(req.GetSelector()) > 0 {
		if err := s.selectRows(ctx, list, req); err != nil {
			return nil, err
		}
	}

	list.Rows = slices.DeleteFunc(list.GetRows(), func(row *snapshotv1.Row) bool {
		hiddenAsRetired := row.GetRetired() && !req.GetRetired()
		ofOtherPlan := req.GetPlan() != "" && row.GetPlan() != req.GetPlan()
		return hiddenAsRetired || ofOtherPlan
	})
	return list, nil
}

// selectRows narrows a list to the machines that the request's selector selects. It also keeps the
// rows that those machines have inherited. For an admin, it keeps the retired rows of earlier
// machines with the same name and customer too, and marks them as Namesake.
func (s Service) selectRows(ctx context.Context, list *snapshotv1.ListResponse, req *snapshotv1.ListRequest) error {
	rows := list.GetRows()
	selector := req.GetSelector()
	machines, selectErr := s.Host.Devices.Select(ctx, selector)

	selected := map[string]bool{}
	type nameAtCustomer struct{ name, customer string }
	selectedNames := map[nameAtCustomer]bool{}
	for _, machine := range machines {
		selectedNames[nameAtCustomer{machine.Name, identity.CustomerCode(machine.Customer)}] = true
		selected[machine.ID.String()] = true
	}

	if selectErr != nil {
		// No selector finds a revoked machine, but its retired rows can be asked for by its name or ID.
		if !req.GetRetired() || len(selector) != 1 {
			return selectErr
		}
		found := false
		for _, row := range rows {
			id, _ := identity.ParseNodeID(row.GetNode()) // no member has the zero ID
			if s.Host.Devices.NameOf(id) == selector[0] || id.HasPrefix(selector[0]) {
				selected[row.GetNode()] = true
				found = true
			}
		}
		if !found {
			return selectErr
		}
	}

	_, adminErr := s.Host.Caller.WhoAdmin(ctx)
	list.Rows = nil
	for _, row := range rows {
		isOwn := selected[row.GetNode()] || selected[row.GetHeir()]
		row.Namesake = !isOwn && adminErr == nil && row.GetRetired() && selectedNames[nameAtCustomer{row.GetDevice(), row.GetCustomer()}]
		if isOwn || row.GetNamesake() {
			list.Rows = append(list.Rows, row)
		}
	}
	list.Unplanned = slices.DeleteFunc(list.GetUnplanned(), func(server *snapshotv1.Server) bool { return !selected[server.GetNode()] })
	return nil
}

// allRows returns everything that the caller may see, from a controller. If no controller is
// available, an admin's machine derives the list from the members' own reports.
func (s Service) allRows(ctx context.Context) (*snapshotv1.ListResponse, error) {
	statusClient, err := controller.ClientFor(ctx, s.Host.Caller, s.Host.Controllers, snapshotv1connect.NewStatusServiceClient)
	if err != nil {
		return nil, err
	}

	_, adminErr := s.Host.Caller.WhoAdmin(ctx)
	hasFallback := adminErr == nil && len(s.Documents().Stores) > 0
	// Ask a controller, unless none is reachable and this machine can do without one.
	if !hasFallback || s.Host.Controllers.Reachable() {
		callCtx, cancel := context.WithTimeout(ctx, 2*answerTimeout)
		defer cancel()
		list, err := statusClient.List(callCtx, &snapshotv1.ListRequest{})
		if err == nil || !hasFallback || fault.KindOf(err) != fault.Unavailable {
			return list, err
		}
	}

	list := status.List(s.Documents(), s.Trust(), s.gatherReports(ctx), nil, time.Now())
	list.WithoutController = true
	return list, nil
}

// gatherReports asks the stores, and the online machines that have a plan, for their reports.
func (s Service) gatherReports(ctx context.Context) status.Reports {
	docs := s.Documents()
	presence := s.Host.Peers.Sight()
	reports := status.Reports{}
	var queries errgroup.Group
	var mu sync.Mutex
	queries.SetLimit(32)

	for machine := range s.Trust().Devices() {
		isStore := slices.ContainsFunc(docs.Stores, func(store signed.Store) bool { return store.Member == machine.ID })
		hasPlan := slices.ContainsFunc(docs.Plans, func(plan signed.Plan) bool { return plan.Selects(machine) })
		shouldAsk := isStore || (hasPlan && presence.Online(machine))
		if !shouldAsk {
			continue
		}

		queries.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, answerTimeout)
			defer cancel()
			// After an error, the rows show that the report is missing.
			if report, err := s.AgentClient(machine.ID).Status(ctx, &snapshotv1.Nothing{}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				reports[machine.ID] = report
			}
			return nil
		})
	}
	_ = queries.Wait()
	return reports
}

// signPermit adds a row's machine, plan, store and repository to a permit, and signs it. The row comes
// from a controller, so its repository is checked against its machine.
func (s Service) signPermit(key ed25519.PrivateKey, row *snapshotv1.Row, permit *snapshotv1.Permit) (*warrenv1.Statement, error) {
	if !strings.HasPrefix(row.GetRepository(), row.GetNode()) {
		return nil, fault.New(fault.Conflict, "a controller has named another machine's backups for %s", row.GetDevice()).Try("warren controllers").
			Says(fault.ControllerWrong)
	}

	permit.Node = row.GetNode()
	permit.Plan = row.GetPlan()
	permit.Store = row.GetStore()
	permit.StoreNode = row.GetStoreNode()
	permit.Repository = row.GetRepository()
	return signed.SignPermit(permit, s.Host.Machine.Mesh, key, time.Now())
}

// reachMachine returns the trust log's record of a machine, and fails if that machine does not
// answer.
func (s Service) reachMachine(ctx context.Context, nodeID string) (d trust.Device, err error) {
	id, _ := identity.ParseNodeID(nodeID) // no member has the zero ID
	d, known := s.Trust().Device(id)
	if !known {
		return d, fault.New(fault.NotFound, "this machine does not know node %.8s yet", nodeID).Try("again in a moment")
	}
	if id != s.Host.Machine.ID {
		_, err = s.Host.Peers.ReachOnline(ctx, d)
	}
	return d, err
}

// routeToStore returns the client and the base URL for requests to a store's machine. The route
// goes through a controller if the policy gives this machine no tunnel to the store's machine, and
// is otherwise direct.
func (s Service) routeToStore(ctx context.Context, storeNode string) (_ rpc.HTTPClient, baseURL string, _ error) {
	isPeer := slices.ContainsFunc(s.Host.Machine.Plan().Mesh.Peers, func(p mesh.Peer) bool { return p.ID.String() == storeNode })
	if !isPeer && storeNode != s.Host.Machine.ID.String() {
		return s.Host.Controllers, controller.URL + member.RelayPath + storeNode, nil
	}
	storeMachine, err := s.reachMachine(ctx, storeNode)
	return &http.Client{Transport: controller.RoundTripper(s.Do)}, member.URL(storeMachine.ID), err
}

func (s Service) storeClient(ctx context.Context, storeNode string) (snapshotv1connect.StoreServiceClient, error) {
	httpClient, baseURL, err := s.routeToStore(ctx, storeNode)
	return snapshotv1connect.NewStoreServiceClient(rpc.Client(httpClient, baseURL, client.Options()...)), err
}
