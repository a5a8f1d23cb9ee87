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
	// maxParallelQueries is how many machines are queried for their sessions at a time. Each query
	// may take queryTimeout, and all together may take allQueriesTimeout.
	maxParallelQueries = 128
	queryTimeout       = 4 * time.Second
	allQueriesTimeout  = 25 * time.Second
	// Gossip takes some seconds to notice a machine that has just started, or that has just become
	// a peer through a new grant. So machines that seem offline are also queried, with
	// offlineQueryTimeout, unless there are more than maxOfflineQueries of them.
	maxOfflineQueries   = 32
	offlineQueryTimeout = time.Second
)

// oversight lets local callers list, end and hand over the sessions on other machines. Each machine
// reports the sessions that it serves, so oversight works without controllers, and no technician's
// machine can hide a session.
type oversight struct{ sessions *Sessions }

// List implements OversightService.
func (s oversight) List(ctx context.Context, req *warrenv1.OverseeRequest) (*warrenv1.OverseeResponse, error) {
	machines, err := s.sessions.selectMachines(ctx, req)
	if err != nil {
		return nil, err
	}

	peers := s.sessions.peers.Sight()
	offlineCount := 0
	for _, d := range machines {
		if peers.State(d) == presence.StateOffline {
			offlineCount++
		}
	}

	return gatherSessions(ctx, machines, func(ctx context.Context, d trust.Device) ([]*warrenv1.Session, string) {
		switch peers.State(d) {
		case presence.StateNoAccess:
			return nil, "no-access"
		case presence.StateOffline:
			if offlineCount > maxOfflineQueries {
				return nil, "offline"
			}
			return s.sessions.sessionsIfUp(ctx, d)
		}
		return s.sessions.sessionsOn(ctx, d)
	}), nil
}

// gatherSessions calls query for every machine, and merges the results. query returns either a
// machine's sessions or the reason why they are unknown. The response lists those reasons by
// machine name.
func gatherSessions(ctx context.Context, machines []trust.Device, query func(context.Context, trust.Device) ([]*warrenv1.Session, string)) *warrenv1.OverseeResponse {
	ctx, cancel := context.WithTimeout(ctx, allQueriesTimeout)
	defer cancel()

	response := &warrenv1.OverseeResponse{ServedBy: map[string]string{}, Unknown: map[string]string{}}
	var mu sync.Mutex
	var queries errgroup.Group
	queries.SetLimit(maxParallelQueries)
	for _, d := range machines {
		queries.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, queryTimeout)
			defer cancel()
			sessions, unknownReason := query(ctx, d)

			mu.Lock()
			defer mu.Unlock()
			if unknownReason != "" {
				response.Unknown[d.Name] = unknownReason
				return nil
			}

			response.Answered++
			for _, s := range sessions {
				if _, err := session.ParseID(s.GetId()); err != nil {
					continue
				}
				// A machine may report only its own sessions, except that a gateway also reports
				// those of its adopted hosts.
				if s.GetDevice() == "" || !d.IsGateway() {
					s.Device = d.Name
				}
				s.Direction = "in"
				response.ServedBy[s.GetId()] = d.Name
				response.Sessions = append(response.Sessions, s)
			}
			return nil
		})
	}
	_ = queries.Wait()

	slices.SortFunc(response.Sessions, func(a, b *warrenv1.Session) int {
		return cmp.Or(cmp.Compare(a.GetSince(), b.GetSince()), cmp.Compare(a.GetId(), b.GetId()))
	})
	return response
}

// selectMachines returns the machines to query: the device that req names, or else all that the
// caller may oversee, optionally limited to one customer. An admin oversees every machine. Other
// technicians oversee the machines that they may read, and the gateways of the hosts on which they
// work.
func (ss *Sessions) selectMachines(ctx context.Context, req *warrenv1.OverseeRequest) ([]trust.Device, error) {
	technician, err := ss.caller.Who(ctx)
	if err != nil {
		return nil, err
	}
	if req.GetDevice() != "" {
		d, err := ss.devices.Live(req.GetDevice())
		return []trust.Device{d}, err
	}

	var customerCode string
	if req.GetCustomer() != "" {
		if customerCode, err = ss.records.Customer(ctx, req.GetCustomer()); err != nil {
			return nil, err
		}
	}

	now := ss.machine.View.Now()
	members, _ := now.Policy.Members(now.Log, time.Now())
	compiled := policy.Compile(now.Policy, members)
	readable := map[identity.NodeID]bool{}
	for _, d := range compiled.Readable(technician.Name) {
		readable[d.ID] = true
	}
	servesTechnician := func(gateway trust.Device) bool {
		site, _ := now.Log.Site(gateway.Site)
		return slices.ContainsFunc(site.Hosts, func(h trust.Host) bool {
			return slices.ContainsFunc(compiled.HostSessions(site.Label, h.Name), func(g policy.SessionGrant) bool { return g.Technician.Name == technician.Name })
		})
	}

	var machines []trust.Device
	for d := range ss.machine.Shown().Devices() {
		// A member with Client set does not run warren, so it has no sessions to report.
		wanted := d.Client == nil && compiled.Has(d.ID) && (customerCode == "" || identity.CustomerCode(d.Customer) == customerCode)
		if wanted && (technician.Admin || readable[d.ID] || d.IsGateway() && servesTechnician(d)) {
			machines = append(machines, d)
		}
	}
	return machines, nil
}

// sessionsIfUp is sessionsOn for a machine that seems offline.
func (ss *Sessions) sessionsIfUp(ctx context.Context, d trust.Device) (_ []*warrenv1.Session, unknownReason string) {
	ctx, cancel := context.WithTimeout(ctx, offlineQueryTimeout)
	defer cancel()
	sessions, unknownReason := ss.sessionsOn(ctx, d)
	if unknownReason != "" {
		return nil, "offline"
	}
	return sessions, ""
}

// sessionsOn returns the sessions that d serves, or the reason why they are unknown.
func (ss *Sessions) sessionsOn(ctx context.Context, d trust.Device) (_ []*warrenv1.Session, unknownReason string) {
	c, done := ss.oversightClient(d)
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

// oversightClient returns a client for the OversightService of d, which may be this machine, and a
// function that closes the client.
func (ss *Sessions) oversightClient(d trust.Device) (warrenv1connect.OversightServiceClient, func()) {
	if d.ID == ss.machine.ID {
		return peerOversight{ss, true}, func() {}
	}
	dial := func(ctx context.Context) (net.Conn, error) { return ss.peers.Dial(ctx, d) }
	return client.PeerService(dial, warrenv1connect.NewOversightServiceClient, rpc.ReadLimit(host.MaxPeerMessage))
}

// End implements OversightService. It signs the request with the admin's key, and sends it to the
// device that serves the session.
func (s oversight) End(ctx context.Context, req *warrenv1.EndAnySessionRequest) (*warrenv1.EndSessionResponse, error) {
	ss := s.sessions
	_, key, err := ss.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, 2*openTimeout)
	defer cancel()
	d, err := ss.reachDevice(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}

	signed := &warrenv1.EndAnySessionRequest{Id: req.GetId(), Reason: req.GetReason()}
	claim, options := endClaim(ss.machine.ID, d.ID, signed)
	if signed.Proof, err = key.Sign(nil, claim, options); err != nil {
		return nil, err
	}

	c, done := ss.oversightClient(d)
	defer done()
	return c.End(ctx, signed)
}

// reachDevice looks up a device by name, and checks that it is online.
func (ss *Sessions) reachDevice(ctx context.Context, device string) (trust.Device, error) {
	d, err := ss.devices.Live(device)
	if err != nil || d.ID == ss.machine.ID {
		return d, err
	}
	_, err = ss.peers.ReachOnline(ctx, d)
	return d, err
}

// endClaim returns the message that an admin signs to end a session, and the signing options.
// Session IDs are never reused, so a replay ends nothing.
func endClaim(from, device identity.NodeID, r *warrenv1.EndAnySessionRequest) ([]byte, *ed25519.Options) {
	return slices.Concat(from[:], device[:], []byte(r.GetId()+"\x00"+r.GetReason())), &ed25519.Options{Context: "warren end session"}
}
