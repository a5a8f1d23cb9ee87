package sessions

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/presence"
	"warren/session"
)

const (
	// overseeAtOnce machines are asked side by side, each for up to overseeWait, and all
	// within overseeLimit.
	overseeAtOnce = 128
	overseeWait   = 4 * time.Second
	overseeLimit  = 25 * time.Second
	// Gossip takes some seconds to notice a machine that has just started, or that a new grant has
	// just made a peer. So up to fewOffline machines that seem offline are asked too, for offlineWait.
	fewOffline  = 32
	offlineWait = time.Second
)

// oversight asks machines who is on them. Each answers for itself, so it works without
// controllers, and no technician's machine can hide a session.
type oversight struct{ sessions *Sessions }

// List implements OversightService.
func (s oversight) List(ctx context.Context, req *warrenv1.OverseeRequest) (*warrenv1.OverseeResponse, error) {
	machines, err := s.sessions.overseen(ctx, req)
	if err != nil {
		return nil, err
	}
	seen := s.sessions.peers.Sight()
	offline := 0
	for _, d := range machines {
		if seen.State(d) == presence.StateOffline {
			offline++
		}
	}
	return gather(ctx, machines, func(ctx context.Context, d trust.Device) ([]*warrenv1.Session, string) {
		switch seen.State(d) {
		case presence.StateNoAccess:
			return nil, "no-access"
		case presence.StateOffline:
			if offline > fewOffline {
				return nil, "offline"
			}
			return s.sessions.sessionsIfUp(ctx, d)
		}
		return s.sessions.sessionsOn(ctx, d)
	}), nil
}

// gather asks every machine, and names those of which ask says why it does not know.
func gather(ctx context.Context, machines []trust.Device, ask func(context.Context, trust.Device) ([]*warrenv1.Session, string)) *warrenv1.OverseeResponse {
	ctx, cancel := context.WithTimeout(ctx, overseeLimit)
	defer cancel()
	out := &warrenv1.OverseeResponse{ServedBy: map[string]string{}, Unknown: map[string]string{}}
	var mu sync.Mutex
	var asked errgroup.Group
	asked.SetLimit(overseeAtOnce)
	for _, d := range machines {
		asked.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, overseeWait)
			defer cancel()
			sessions, why := ask(ctx, d)
			mu.Lock()
			defer mu.Unlock()
			if why != "" {
				out.Unknown[d.Name] = why
				return nil
			}
			out.Answered++
			for _, one := range sessions {
				// Only a gateway speaks for anything but itself: for its hosts.
				if _, err := session.ParseID(one.GetId()); err != nil {
					continue
				}
				if one.GetDevice() == "" || !d.IsGateway() {
					one.Device = d.Name
				}
				one.Direction = "in"
				out.ServedBy[one.GetId()] = d.Name
				out.Sessions = append(out.Sessions, one)
			}
			return nil
		})
	}
	_ = asked.Wait()
	slices.SortFunc(out.Sessions, func(a, b *warrenv1.Session) int {
		return cmp.Or(cmp.Compare(a.GetSince(), b.GetSince()), cmp.Compare(a.GetId(), b.GetId()))
	})
	return out
}

// overseen are the machines that the request means: for an admin all, and for others those that
// they may read, and the gateways of the hosts on which they work.
func (ss *Sessions) overseen(ctx context.Context, req *warrenv1.OverseeRequest) ([]trust.Device, error) {
	t, err := ss.caller.Who(ctx)
	if err != nil {
		return nil, err
	}
	if req.GetDevice() != "" {
		d, err := ss.devices.Live(req.GetDevice())
		return []trust.Device{d}, err
	}
	var code string
	if req.GetCustomer() != "" {
		if code, err = ss.records.Customer(ctx, req.GetCustomer()); err != nil {
			return nil, err
		}
	}
	now := ss.machine.View.Now()
	members, _ := now.Policy.Members(now.Log, time.Now())
	compiled := policy.Compile(now.Policy, members)
	readable := map[identity.NodeID]bool{}
	for _, d := range compiled.Readable(t.Name) {
		readable[d.ID] = true
	}
	servesThem := func(gateway trust.Device) bool {
		site, _ := now.Log.Site(gateway.Site)
		return slices.ContainsFunc(site.Hosts, func(h trust.Host) bool {
			return slices.ContainsFunc(compiled.HostSessions(site.Label, h.Name), func(g policy.SessionGrant) bool { return g.Technician.Name == t.Name })
		})
	}
	var out []trust.Device
	for d := range ss.machine.Shown().Devices() {
		wanted := d.Client == nil && compiled.Has(d.ID) && (code == "" || identity.CustomerCode(d.Customer) == code)
		if wanted && (t.Admin || readable[d.ID] || d.IsGateway() && servesThem(d)) {
			out = append(out, d)
		}
	}
	return out, nil
}

// sessionsIfUp is sessionsOn for a machine that seems offline.
func (ss *Sessions) sessionsIfUp(ctx context.Context, d trust.Device) (_ []*warrenv1.Session, why string) {
	ctx, cancel := context.WithTimeout(ctx, offlineWait)
	defer cancel()
	sessions, why := ss.sessionsOn(ctx, d)
	if why != "" {
		return nil, "offline"
	}
	return sessions, ""
}

// sessionsOn returns the sessions that d serves, or why they are not known.
func (ss *Sessions) sessionsOn(ctx context.Context, d trust.Device) (_ []*warrenv1.Session, why string) {
	c, done := ss.oversightOf(d)
	defer done()
	answer, err := c.List(ctx, &warrenv1.OverseeRequest{})
	switch kind := fault.KindOf(err); {
	case err == nil:
		return answer.GetSessions(), ""
	case kind == fault.Denied:
		return nil, "no-access"
	case kind == fault.Unavailable || ctx.Err() != nil:
		return nil, "silent"
	}
	return nil, "failed"
}

func (ss *Sessions) oversightOf(d trust.Device) (warrenv1connect.OversightServiceClient, func()) {
	if d.ID == ss.machine.ID {
		return peerOversight{ss, true}, func() {}
	}
	dial := func(ctx context.Context) (net.Conn, error) { return ss.peers.Dial(ctx, d) }
	return client.PeerService(dial, warrenv1connect.NewOversightServiceClient, rpc.ReadLimit(host.MaxPeerMessage))
}

// End implements OversightService.
func (s oversight) End(ctx context.Context, req *warrenv1.EndAnySessionRequest) (*warrenv1.EndSessionResponse, error) {
	ss := s.sessions
	_, key, err := ss.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*openTime)
	defer cancel()
	d, err := ss.reach(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}
	ask := &warrenv1.EndAnySessionRequest{Id: req.GetId(), Reason: req.GetReason()}
	claim, options := endClaim(ss.machine.ID, d.ID, ask)
	if ask.Proof, err = key.Sign(nil, claim, options); err != nil {
		return nil, err
	}
	c, done := ss.oversightOf(d)
	defer done()
	return c.End(ctx, ask)
}

// reach finds a device, and the way to it.
func (ss *Sessions) reach(ctx context.Context, device string) (trust.Device, error) {
	d, err := ss.devices.Live(device)
	if err != nil || d.ID == ss.machine.ID {
		return d, err
	}
	_, err = ss.peers.ReachOnline(ctx, d)
	return d, err
}

// endClaim is what an admin signs to end a session. No session's ID is used twice, so a
// replay ends nothing.
func endClaim(from, device identity.NodeID, r *warrenv1.EndAnySessionRequest) ([]byte, *ed25519.Options) {
	return slices.Concat(from[:], device[:], []byte(r.GetId()+"\x00"+r.GetReason())), &ed25519.Options{Context: "warren end session"}
}
