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

// gatewayPatience is how long adding a client waits for a gateway that has just started,
// and then for it to learn of the client.
const gatewayPatience = 10 * time.Second

// newClient is a client that is being added. Its private key goes into the answer alone.
type newClient struct {
	req      *gatewayv1.AddClientRequest
	key      *ecdh.PrivateKey
	gateway  trust.Device
	prepared *gatewayv1.PrepareClientResponse
}

// Add implements ClientService.
func (s clientService) Add(ctx context.Context, req *gatewayv1.AddClientRequest) (*gatewayv1.AddClientResponse, error) {
	st := s.sites
	_, admin, err := st.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkNewClient(st.machine.Trust(), req); err != nil {
		return nil, err
	}
	c := newClient{req: req}
	if c.gateway, err = st.gatewayForClient(req); err != nil {
		return nil, err
	}
	if c.key, err = ecdh.X25519().GenerateKey(rand.Reader); err != nil {
		return nil, err
	}
	if c.prepared, err = st.prepareClient(ctx, c); err != nil {
		return nil, err
	}
	// The answer is made first: once the client exists, nothing may lose its key.
	var out *gatewayv1.AddClientResponse
	_, err = st.records.Amend(ctx, admin, func(now view.Now) (a records.Amendment, err error) {
		if a, now.Log, err = c.records(now.Log, admin); err != nil {
			return a, records.Unchangeable(err)
		}
		out, err = c.answer(now)
		return a, err
	})
	if err != nil {
		return nil, err
	}
	if !st.awaitClient(ctx, c) {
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
		return fault.New(fault.Conflict, "the mesh already has a device %q", d.Name).Try("another name")
	}
	if given := req.GetEndpoint(); given != "" && !validEndpoint(withPort(given, "1")) {
		return fault.New(fault.Invalid, "%.80q is not an endpoint", given).Try("--endpoint vpn.example.org:51820")
	}
	return checkClientLifetime(req.GetExpiresInSeconds())
}

// gatewayForClient is the gateway that req names, if it can take the client.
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
		return d, fault.New(fault.Invalid, "gateway %q is not an exit", d.Name).Try("warren gateway exit enable --gateway %s", d.Name)
	}
	return d, nil
}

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

// prepareClient asks the gateway, and checks what it says: that ends up in a file whose
// lines wg-quick runs as root.
func (st *Sites) prepareClient(ctx context.Context, c newClient) (out *gatewayv1.PrepareClientResponse, err error) {
	name := c.gateway.Name
	untilGateway(ctx, func(ctx context.Context) bool {
		if c.gateway.ID != st.machine.ID {
			if _, err = st.peers.Peer(ctx, c.gateway); err != nil {
				return false
			}
		}
		err = st.askAboutClients(ctx, c.gateway, func(ctx context.Context, gateway gatewayv1connect.PeerClientServiceClient) (err error) {
			out, err = gateway.Prepare(ctx, &gatewayv1.PrepareClientRequest{Wireguard: c.key.PublicKey().Bytes()})
			return err
		})
		return err == nil || fault.Of(err).Reason == "port"
	})
	if err != nil {
		if why := fault.Of(err); why.Reason == "port" || why.Reason == "early" || why.Kind == fault.Denied {
			return nil, fault.New(why.Kind, "gateway %q cannot take the client: %s", name, why.Message).Try("%s", why.Hint).Because(why.Reason)
		}
		return nil, fault.New(fault.Unavailable, "gateway %q does not answer, and a client can only be added while it is online", name).
			Try("warren ping %s", name).Says(fault.DeviceSilent, name)
	}
	if len(out.GetWireguard()) != 32 || len(out.GetNodeKey()) != ed25519.PublicKeySize || !validEndpoint(out.GetEndpoint()) {
		return nil, fault.New(fault.Unavailable, "gateway %q answered with an invalid key or endpoint", name).Try("warren doctor on that machine")
	}
	return out, nil
}

// awaitClient reports whether the gateway has begun to serve the client.
func (st *Sites) awaitClient(ctx context.Context, c newClient) bool {
	id := c.id()
	return untilGateway(ctx, func(ctx context.Context) bool {
		tunnels, _ := st.clientTunnels(ctx, c.gateway, id[:])
		return len(tunnels) > 0
	})
}

// untilGateway repeats a question until it is done, for gatewayPatience at most.
func untilGateway(ctx context.Context, done func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, gatewayPatience)
	defer cancel()
	for backoff := (retry.Backoff{First: 10 * time.Millisecond, Max: time.Second / 2}); !done(ctx); {
		if !retry.Pause(ctx, backoff.Next()) {
			return false
		}
	}
	return true
}

func (c newClient) id() identity.NodeID { return identity.NodeIDOf(c.prepared.GetNodeKey()) }

// records are the device record and the change that makes it a client's, and the log
// with both.
func (c newClient) records(log *trust.Log, admin ed25519.PrivateKey) (a records.Amendment, after *trust.Log, err error) {
	ipv4, err := log.FreeIPv4(c.id())
	if err != nil {
		return a, nil, fault.New(fault.Conflict, "%w", err).Try("revoke devices that are no longer used")
	}
	now := time.Now()
	entry, err := trust.SignEntry(log.Draft(now, &warrenv1.DeviceRecord{
		Key: c.prepared.GetNodeKey(), Name: c.req.GetName(), Roles: []string{trust.RoleDevice},
		Tags: slices.Compact(slices.Sorted(slices.Values(c.req.GetTags()))), Owner: strings.TrimSpace(c.req.GetOwner()),
		Site: c.gateway.Site, Customer: c.gateway.Customer, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: ipv4.AsSlice(), NotBefore: now.Unix(), NotAfter: now.Add(trust.ManagedLifetime).Unix(),
	}), admin)
	if err != nil {
		return a, nil, err
	}
	a.Entries = []*warrenv1.Statement{entry}
	a.Members = clientChange(c.id(), trust.Client{
		Gateway: c.gateway.ID, WireGuard: [32]byte(c.key.PublicKey().Bytes()), Expires: expiryIn(c.req.GetExpiresInSeconds()),
	})
	if after, err = a.Sign(log, admin); err != nil {
		return a, nil, err
	}
	return a, after, after.Mistaken(c.id())
}
