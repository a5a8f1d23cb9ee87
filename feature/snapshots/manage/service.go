package manage

import (
	"context"
	"crypto/ed25519"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect/v2"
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

// answerTime is how long a controller or a member has to say how backups stand.
const answerTime = 5 * time.Second

// Service implements SnapshotService.
type Service struct{ Member *member.Member }

// node is the member, once it has joined.
type node struct{ *member.Member }

// List implements SnapshotService.
func (s Service) List(ctx context.Context, req *snapshotv1.ListRequest) (*snapshotv1.ListResponse, error) {
	n := node{s.Member}
	return n.list(ctx, req)
}

func (n node) list(ctx context.Context, req *snapshotv1.ListRequest) (*snapshotv1.ListResponse, error) {
	out, err := n.all(ctx)
	if err != nil {
		return nil, err
	}
	wanted := func(*snapshotv1.Row) bool { return true }
	if words := req.GetSelector(); len(words) > 0 {
		devices, err := n.Host.Devices.Select(ctx, words)
		// A machine that was revoked is found by its name only among its backups.
		gone := func(r *snapshotv1.Row) bool {
			id, _ := identity.ParseNodeID(r.GetNode()) // no member has the zero ID
			return req.GetRetired() && err != nil && len(words) == 1 && (n.Host.Devices.NameOf(id) == words[0] || r.GetNode() == words[0])
		}
		if err != nil && !slices.ContainsFunc(out.GetRows(), gone) {
			return nil, err
		}
		selected := map[string]bool{}
		for _, d := range devices {
			selected[d.ID.String()] = true
		}
		wanted = func(r *snapshotv1.Row) bool { return selected[r.GetNode()] || gone(r) }
	}
	out.Rows = slices.DeleteFunc(out.GetRows(), func(r *snapshotv1.Row) bool {
		return !wanted(r) || r.GetRetired() && !req.GetRetired() || req.GetPlan() != "" && r.GetPlan() != req.GetPlan()
	})
	return out, nil
}

// all is everything that the caller may see.
func (n node) all(ctx context.Context) (*snapshotv1.ListResponse, error) {
	asked, err := controller.ClientFor(ctx, n.Host.Caller, n.Host.Controllers, snapshotv1connect.NewStatusServiceClient)
	if err != nil {
		return nil, err
	}
	_, notAdmin := n.Host.Caller.WhoAdmin(ctx)
	alone := notAdmin == nil && len(n.Set().Stores) > 0
	if !alone || n.Host.Controllers.Reachable() {
		limited, cancel := context.WithTimeout(ctx, 2*answerTime)
		defer cancel()
		out, err := asked.List(limited, &snapshotv1.ListRequest{})
		if err == nil || !alone || fault.KindOf(err) != fault.Unavailable {
			return out, err
		}
	}
	out := status.List(n.Set(), n.Trust(), n.gather(ctx), nil, time.Now())
	out.WithoutController = true
	return out, nil
}

// gather asks the stores, and the machines with a plan that are online, for their reports.
func (n node) gather(ctx context.Context) status.Reports {
	set := n.Set()
	sight := n.Host.Peers.Sight()
	reports := status.Reports{}
	var asking errgroup.Group
	var mu sync.Mutex
	asking.SetLimit(32)
	for d := range n.Trust().Devices() {
		isStore := slices.ContainsFunc(set.Stores, func(st signed.Store) bool { return st.Member == d.ID })
		if !isStore && (!sight.Online(d) || !slices.ContainsFunc(set.Plans, func(p signed.Plan) bool { return p.Selects(d) })) {
			continue
		}
		asking.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, answerTime)
			defer cancel()
			if r, err := n.Agent(d.ID).Status(ctx, &snapshotv1.Nothing{}); err == nil { // else the rows say that it has not reported
				mu.Lock()
				defer mu.Unlock()
				reports[d.ID] = r
			}
			return nil
		})
	}
	_ = asking.Wait()
	return reports
}

// sign makes the permit for work on the backups of a row.
func (n node) sign(key ed25519.PrivateKey, r *snapshotv1.Row, p *snapshotv1.Permit) (*warrenv1.Statement, error) {
	if !strings.HasPrefix(r.GetRepository(), r.GetNode()) {
		return nil, fault.New(fault.Conflict, "a controller has named another machine's backups for %s", r.GetDevice()).Try("warren controllers")
	}
	p.Node = r.GetNode()
	p.Plan = r.GetPlan()
	p.Store = r.GetStore()
	p.StoreNode = r.GetStoreNode()
	p.Repository = r.GetRepository()
	return signed.SignPermit(p, n.Host.Machine.Mesh, key, time.Now())
}

// reach gives the machine with a NodeID, if it answers this one.
func (n node) reach(ctx context.Context, text string) (d trust.Device, err error) {
	id, _ := identity.ParseNodeID(text) // no member has the zero ID
	d, known := n.Trust().Device(id)
	if !known {
		return d, fault.New(fault.NotFound, "this machine does not know node %.8s yet", text).Try("again in a moment")
	}
	if id != n.Host.Machine.ID {
		_, err = n.Host.Peers.ReachOnline(ctx, d)
	}
	return d, err
}

// way leads to the member of a store: directly, or through a controller where the policy does not
// let this machine meet it.
func (n node) way(ctx context.Context, storeNode string) (_ rpc.HTTPClient, base string, _ error) {
	met := slices.ContainsFunc(n.Host.Machine.Plan().Mesh.Peers, func(p mesh.Peer) bool { return p.ID.String() == storeNode })
	if !met && storeNode != n.Host.Machine.ID.String() {
		return n.Host.Controllers, controller.URL + member.RelayPath + storeNode, nil
	}
	d, err := n.reach(ctx, storeNode)
	return &http.Client{Transport: controller.RoundTripper(n.Do)}, member.URL(d.ID), err
}

func (n node) store(ctx context.Context, storeNode string) (snapshotv1connect.StoreServiceClient, error) {
	way, base, err := n.way(ctx, storeNode)
	return snapshotv1connect.NewStoreServiceClient(rpc.Client(way, base, client.Options()...)), err
}

// older says plainly that a member has answered as those do that know no backups.
func older(err error, name string) error {
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return fault.New(fault.Conflict, "%s runs a version of warren without backups", name).Try("warren update %s", name)
	}
	return err
}
