package api

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/client"
)

// Devices implements NodeService.
func (s nodeService) Devices(ctx context.Context, req *warrenv1.DevicesRequest) (*warrenv1.DevicesResponse, error) {
	f, err := s.finder(ctx)
	if err != nil {
		return nil, err
	}
	matching, err := f.filter(ctx, req.GetFilter(), f.all(ctx))
	if err != nil {
		return nil, err
	}
	devices, err := f.trusted(matching)
	if err != nil {
		return nil, err
	}
	out, log, seen := &warrenv1.DevicesResponse{}, f.member.log(), f.member.sight()
	for _, d := range devices {
		out.Devices = append(out.Devices, f.member.deviceNow(log, d, seen))
	}
	return out, nil
}

// Device implements NodeService.
func (s nodeService) Device(ctx context.Context, req *warrenv1.DeviceRequest) (*warrenv1.DeviceResponse, error) {
	m, err := s.joined()
	if err != nil {
		return nil, err
	}
	d, err := FindDevice(m.log(), req.GetDevice())
	if err != nil {
		return nil, err
	}
	m.lookFirst(ctx)
	return &warrenv1.DeviceResponse{Device: m.deviceNow(m.log(), d, m.sight())}, nil
}

// heard tells how the peers are, as far as gossip knows.
func (m *Member) heard() map[identity.NodeID]gossip.Member {
	picture := m.Gossip.Picture()
	out := make(map[identity.NodeID]gossip.Member, len(picture))
	for _, peer := range picture {
		out[peer.ID] = peer
	}
	return out
}

func deviceOf(log *trust.Log, d trust.Device, online bool) *warrenv1.Device {
	out := &warrenv1.Device{
		Id: d.ID.String(), Name: d.Name, Role: d.Role(), Addresses: addresses(log, d), Tags: d.Tags,
		Site: d.Site, Customer: d.Customer, Ownership: "managed", Owner: d.Owner, Routes: routeTexts(d),
		Online: online && !d.Revoked, Revoked: d.Revoked, Joined: d.NotBefore.Unix(),
	}
	if d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
		out.Ownership = "byod"
	}
	out.Expires = unixOrZero(d.NotAfter)
	if d.Client != nil {
		out.Role, out.Expires = client.RoleClient, unixOrZero(d.Client.Expires)
	}
	return out
}

func routeTexts(d trust.Device) []string {
	var out []string
	for _, p := range d.Routes {
		out = append(out, p.String())
	}
	return out
}

// addresses are a machine's overlay addresses, IPv6 first.
func addresses(log *trust.Log, d trust.Device) []string {
	out := []string{log.Mesh().Address(d.ID).String()}
	if d.IPv4.IsValid() {
		out = append(out, d.IPv4.String())
	}
	return out
}
