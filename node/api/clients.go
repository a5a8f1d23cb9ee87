package api

import (
	"context"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/view"
)

// clientService manages stock WireGuard clients.
type clientService struct{ *Local }

// List implements ClientService.
func (s clientService) List(ctx context.Context, req *gatewayv1.ListClientsRequest) (*gatewayv1.ListClientsResponse, error) {
	m, err := s.joined()
	if err != nil {
		return nil, err
	}
	log, site := m.log(), trust.SiteLabel(req.GetSite())
	var listed []trust.Device
	for _, d := range clientsIn(log) {
		if gateway, _ := log.Device(d.Client.Gateway); req.GetSite() == "" || trust.SiteLabel(gateway.Site) == site {
			listed = append(listed, d)
		}
	}
	out, reports := &gatewayv1.ListClientsResponse{}, clientReports{}
	if !req.GetRecordsOnly() {
		reports = m.reportsOn(ctx, listed)
	}
	for _, d := range listed {
		out.Clients = append(out.Clients, clientOf(log, d, reports))
	}
	return out, nil
}

// SetExpiry implements ClientService.
func (s clientService) SetExpiry(ctx context.Context, req *gatewayv1.SetClientExpiryRequest) (*gatewayv1.SetClientExpiryResponse, error) {
	m, err := s.joined()
	if err != nil {
		return nil, err
	}
	_, key, err := m.admin(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkClientLifetime(req.GetExpiresInSeconds()); err != nil {
		return nil, err
	}
	d, err := m.device(req.GetClient())
	switch {
	case err != nil:
		return nil, err
	case d.Client == nil:
		return nil, fault.New(fault.Invalid, "%q is not a WireGuard client", d.Name).Try("warren gateway clients")
	case recordLapsed(d):
		return nil, fault.New(fault.Conflict, "the record of %q ended on %s and can no longer be renewed", d.Name, d.NotAfter.Format(time.DateOnly)).
			Try("warren gateway clients remove %s, then add it again", d.Name)
	}
	d.Client = &trust.Client{Gateway: d.Client.Gateway, WireGuard: d.Client.WireGuard, Expires: expiryIn(req.GetExpiresInSeconds())}
	_, err = m.amend(ctx, key, func(view.Now) (amendment, error) { return amendment{members: clientChange(d.ID, *d.Client)}, nil })
	if err != nil {
		return nil, err
	}
	return &gatewayv1.SetClientExpiryResponse{Client: clientOf(m.log(), d, m.reportsOn(ctx, []trust.Device{d}))}, nil
}

func checkClientLifetime(seconds int64) error {
	const years = 100
	if seconds < 0 || seconds > years*366*24*60*60 {
		return fault.New(fault.Invalid, "a client has to expire within the next %d years, or never", years).Try("--expires 30d")
	}
	return nil
}

// expiryIn is zero for 0 seconds, which means never.
func expiryIn(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(time.Now().Unix()+seconds, 0)
}

func clientChange(id identity.NodeID, c trust.Client) []*warrenv1.MemberChange {
	return []*warrenv1.MemberChange{{
		Node: id[:], Client: &warrenv1.ClientRecord{Gateway: c.Gateway[:], Wireguard: c.WireGuard[:], Expires: unixOrZero(c.Expires)},
	}}
}

// clientsIn are the clients that are not revoked, by name.
func clientsIn(log *trust.Log) (out []trust.Device) {
	for d := range log.Devices() {
		if d.Client != nil && !d.Revoked {
			out = append(out, d)
		}
	}
	return out
}

func clientExpired(d trust.Device) bool {
	return !d.Client.Expires.IsZero() && !time.Now().Before(d.Client.Expires) || recordLapsed(d)
}

// recordLapsed tells that it is too late to renew a record.
func recordLapsed(d trust.Device) bool {
	return !d.NotAfter.IsZero() && time.Since(d.NotAfter) > trust.RenewalGrace
}

func clientOf(log *trust.Log, d trust.Device, reports clientReports) *gatewayv1.Client {
	gateway, _ := log.Device(d.Client.Gateway)
	tunnel, answered := reports[d.ID]
	out := &gatewayv1.Client{
		Id: d.ID.String(), Name: d.Name, Gateway: gateway.Name, Addresses: addresses(log, d), Owner: d.Owner, Tags: d.Tags,
		Expires: unixOrZero(d.Client.Expires), LastHandshake: tunnel.GetLastHandshake(), RxBytes: tunnel.GetRxBytes(), TxBytes: tunnel.GetTxBytes(),
	}
	switch {
	case tunnel.GetConnected(): // the gateway's clock decides, not ours
		out.State = "connected"
	case clientExpired(d):
		out.State = stateExpired
	case !answered:
		out.State = stateUnknown
	case tunnel.GetSeen():
		out.State = "idle"
	default:
		out.State = "never"
	}
	return out
}

func unixOrZero(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.Unix()
}
