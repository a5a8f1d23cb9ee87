package sites

import (
	"context"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/api/warren/gateway/v1/gatewayv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/records"
	"warren/node/view"
)

// gatewayWaitTimeout limits each of the two waits when a client is added: for a gateway that has
// just started, and for the gateway to learn of the client.
const gatewayWaitTimeout = 10 * time.Second

// pendingClient is a client that is being added. Its private key is not stored anywhere, and
// appears only in the response.
type pendingClient struct {
	req     *gatewayv1.AddClientRequest
	key     *ecdh.PrivateKey
	gateway trust.Device
	// prepared holds the keys and the endpoint that the gateway returned.
	prepared *gatewayv1.PrepareClientResponse
}

// Add implements ClientService.
func (s clientService) Add(ctx context.Context, req *gatewayv1.AddClientRequest) (*gatewayv1.AddClientResponse, error) {
	st := s.sites
	_, adminKey, err := st.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkNewClient(st.machine.Trust(), req); err != nil {
		return nil, err
	}

	c := pendingClient{req: req}
	if c.gateway, err = st.gatewayForClient(req); err != nil {
		return nil, err
	}
	if c.key, err = ecdh.X25519().GenerateKey(rand.Reader); err != nil {
		return nil, err
	}
	if c.prepared, err = st.prepareClient(ctx, c); err != nil {
		return nil, err
	}

	// The response, which holds the private key, is built before the records are committed. Once
	// the client exists, no failure may lose its key.
	var out *gatewayv1.AddClientResponse
	_, err = st.records.Amend(ctx, adminKey, func(now view.Now) (a records.Amendment, err error) {
		if a, now.Log, err = c.draftRecords(now.Log, adminKey); err != nil {
			return a, records.Unchangeable(err)
		}
		out, err = c.buildResponse(now)
		return a, err
	})
	if err != nil {
		return nil, err
	}

	if !st.awaitClientServed(ctx, c) {
		out.Warnings = append(out.Warnings, c.gateway.Name+" does not serve the client yet. It will once it hears from a controller.")
	}
	return out, nil
}

func checkNewClient(log *trust.Log, req *gatewayv1.AddClientRequest) error {
	// Names and tags follow the same rules as in warren device set.
	if err := records.CheckEdit(&warrenv1.RecordEdit{Devices: []string{req.GetName()}, Name: &req.Name, AddTags: req.GetTags()}); err != nil {
		return err
	}
	if d, ok := log.DeviceByName(req.GetName()); ok && !d.Revoked {
		return fault.New(fault.Conflict, "the mesh already has a device %q", d.Name).Try("another name").Says(fault.NameInUse, d.Name)
	}
	if endpoint := req.GetEndpoint(); endpoint != "" && !isValidEndpoint(withDefaultPort(endpoint, "1")) {
		return fault.New(fault.Invalid, "%.80q is not an endpoint", endpoint).Try("--endpoint vpn.example.org:51820").Says(fault.BadEndpoint, endpoint)
	}
	return checkClientLifetime(req.GetExpiresInSeconds())
}

// gatewayForClient returns the gateway that req names, or the mesh's only gateway if req names
// none. It fails if that gateway cannot take the client.
func (st *Sites) gatewayForClient(req *gatewayv1.AddClientRequest) (d trust.Device, err error) {
	if req.GetGateway() != "" {
		d, err = st.devices.Live(req.GetGateway())
	} else {
		d, err = onlyGateway(st.machine.Trust())
	}

	switch site, _ := st.machine.Trust().Site(d.Site); {
	case err != nil:
		return d, err
	case !d.IsGateway():
		site := "SITE"
		if d.Site != "" {
			site = strconv.Quote(d.Site)
		}
		return d, fault.New(fault.Invalid, "%q is not a gateway", d.Name).Try("warren device set %s --gateway --site %s", d.Name, site)
	case req.GetExit() && site.Exit == nil:
		return d, fault.New(fault.Invalid, "gateway %q is not an exit", d.Name).Try("warren gateway exit enable --gateway %s", d.Name).Says(fault.NotAnExit, d.Name)
	}
	return d, nil
}

// onlyGateway returns the mesh's gateway, or an error unless there is exactly one.
func onlyGateway(log *trust.Log) (only trust.Device, err error) {
	n := 0
	for d := range log.Devices() {
		if d.IsGateway() && !d.Revoked {
			only = d
			n++
		}
	}

	switch {
	case n == 0:
		err = fault.New(fault.Invalid, "a client connects to a gateway, and this mesh has none").Try("warren device set NODE --gateway --site SITE")
	case n > 1:
		err = fault.New(fault.Invalid, "this mesh has %d gateways, so name the one that the client connects to", n).Try("--gateway %s", only.Name)
	}
	return only, err
}

// prepareClient asks the gateway to open its port for the client, and returns the gateway's keys
// and endpoint. It validates the answer, because the answer ends up in a file whose lines wg-quick
// runs as root.
func (st *Sites) prepareClient(ctx context.Context, c pendingClient) (out *gatewayv1.PrepareClientResponse, err error) {
	name := c.gateway.Name
	retryGateway(ctx, func(ctx context.Context) bool {
		if c.gateway.ID != st.machine.ID {
			if _, err = st.peers.Peer(ctx, c.gateway); err != nil {
				return false
			}
		}
		err = st.callClientGateway(ctx, c.gateway, func(ctx context.Context, gateway gatewayv1connect.PeerClientServiceClient) (err error) {
			out, err = gateway.Prepare(ctx, &gatewayv1.PrepareClientRequest{Wireguard: c.key.PublicKey().Bytes()})
			return err
		})
		// Stop on success, or if the gateway cannot open its UDP port. Any other error is retried.
		return err == nil || fault.Of(err).Reason == "port"
	})

	if err != nil {
		// Pass on the gateway's own refusals: it cannot open its port ("port"), it has not heard
		// yet that it is a gateway ("early"), or it denies the request. Any other error counts as
		// no answer.
		if cause := fault.Of(err); cause.Reason == "port" || cause.Reason == "early" || cause.Kind == fault.Denied {
			return nil, fault.New(cause.Kind, "gateway %q cannot take the client: %s", name, cause.Message).Try("%s", cause.Hint).Because(cause.Reason).
				Says(fault.GatewayRefused, name, cause.Message)
		}
		return nil, fault.New(fault.Unavailable, "gateway %q does not answer, and a client can only be added while it is online", name).
			Try("warren ping %s", name).Says(fault.DeviceSilent, name)
	}

	if len(out.GetWireguard()) != 32 || len(out.GetNodeKey()) != ed25519.PublicKeySize || !isValidEndpoint(out.GetEndpoint()) {
		return nil, fault.New(fault.Unavailable, "gateway %q answered with an invalid key or endpoint", name).Try("warren doctor on that machine")
	}
	return out, nil
}

// awaitClientServed waits for the gateway to begin serving the client, and reports whether it did
// so in time.
func (st *Sites) awaitClientServed(ctx context.Context, c pendingClient) bool {
	id := c.nodeID()
	return retryGateway(ctx, func(ctx context.Context) bool {
		tunnels, _ := st.fetchTunnels(ctx, c.gateway, id[:])
		return len(tunnels) > 0
	})
}

// retryGateway calls attempt with back-off until it returns true. It returns false if that does not
// happen within gatewayWaitTimeout.
func retryGateway(ctx context.Context, attempt func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, gatewayWaitTimeout)
	defer cancel()
	for backoff := (retry.Backoff{First: 10 * time.Millisecond, Max: time.Second / 2}); !attempt(ctx); {
		if !retry.Pause(ctx, backoff.Next()) {
			return false
		}
	}
	return true
}

func (c pendingClient) nodeID() identity.NodeID { return identity.NodeIDOf(c.prepared.GetNodeKey()) }

// draftRecords returns an amendment with the client's device record and the change that marks the
// device as a client. It also returns the log as it will be after the amendment.
func (c pendingClient) draftRecords(log *trust.Log, adminKey ed25519.PrivateKey) (a records.Amendment, after *trust.Log, err error) {
	ipv4, err := log.FreeIPv4(c.nodeID())
	if err != nil {
		return a, nil, fault.New(fault.Conflict, "%w", err).Try("revoke devices that are no longer used").Says(fault.NoRoom)
	}

	now := time.Now()
	entry, err := trust.SignEntry(log.Draft(now, &warrenv1.DeviceRecord{
		Key: c.prepared.GetNodeKey(), Name: c.req.GetName(), Roles: []string{trust.RoleDevice},
		Tags: slices.Compact(slices.Sorted(slices.Values(c.req.GetTags()))), Owner: strings.TrimSpace(c.req.GetOwner()),
		Site: c.gateway.Site, Customer: c.gateway.Customer, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: ipv4.AsSlice(), NotBefore: now.Unix(), NotAfter: now.Add(trust.ManagedLifetime).Unix(),
	}), adminKey)
	if err != nil {
		return a, nil, err
	}

	a.Entries = []*warrenv1.Statement{entry}
	a.Members = clientChange(c.nodeID(), trust.Client{
		Gateway: c.gateway.ID, WireGuard: [32]byte(c.key.PublicKey().Bytes()), Expires: expiryIn(c.req.GetExpiresInSeconds()),
	})
	if after, err = a.Sign(log, adminKey); err != nil {
		return a, nil, err
	}
	// Mistaken returns an error if the client's name could be mistaken for that of another machine,
	// a route, a host or an exit.
	return a, after, after.Mistaken(c.nodeID())
}
