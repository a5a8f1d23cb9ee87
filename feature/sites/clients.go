package sites

import (
	"context"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/presence"
	"warren/node/records"
	"warren/node/view"
)

// clientService manages stock WireGuard clients.
type clientService struct{ sites *Sites }

// List implements ClientService.
func (s clientService) List(ctx context.Context, req *gatewayv1.ListClientsRequest) (*gatewayv1.ListClientsResponse, error) {
	log := s.sites.machine.Shown()
	site, err := records.FindSite(log, req.GetSite())
	if err != nil {
		return nil, err
	}

	var clients []trust.Device
	for _, d := range presence.ClientsIn(log) {
		if gateway, _ := log.Device(d.Client.Gateway); req.GetSite() == "" || trust.SiteLabel(gateway.Site) == trust.SiteLabel(site) {
			clients = append(clients, d)
		}
	}

	out := &gatewayv1.ListClientsResponse{}
	reports := presence.ClientReports{}
	if !req.GetRecordsOnly() {
		reports = s.sites.AskAbout(ctx, clients)
	}
	for _, d := range clients {
		out.Clients = append(out.Clients, describeClient(log, d, reports))
	}
	return out, nil
}

// SetExpiry implements ClientService.
func (s clientService) SetExpiry(ctx context.Context, req *gatewayv1.SetClientExpiryRequest) (*gatewayv1.SetClientExpiryResponse, error) {
	st := s.sites
	_, key, err := st.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkClientLifetime(req.GetExpiresInSeconds()); err != nil {
		return nil, err
	}

	d, err := st.devices.Live(req.GetClient())
	switch {
	case err != nil:
		return nil, err
	case d.Client == nil:
		return nil, fault.New(fault.Invalid, "%q is not a WireGuard client", d.Name).Try("warren gateway clients")
	case presence.RecordLapsed(d):
		return nil, fault.New(fault.Conflict, "the record of %q ended on %s and its gateway can no longer renew it", d.Name, d.NotAfter.Format(time.DateOnly)).
			Try("warren approve %s first", d.Name).Says(fault.RecordLapsed, d.Name)
	}

	d.Client = &trust.Client{Gateway: d.Client.Gateway, WireGuard: d.Client.WireGuard, Expires: expiryIn(req.GetExpiresInSeconds())}
	_, err = st.records.Amend(ctx, key, func(view.Now) (records.Amendment, error) {
		return records.Amendment{Members: clientChange(d.ID, *d.Client)}, nil
	})
	if err != nil {
		return nil, err
	}
	return &gatewayv1.SetClientExpiryResponse{Client: describeClient(st.machine.Shown(), d, st.AskAbout(ctx, []trust.Device{d}))}, nil
}

func checkClientLifetime(seconds int64) error {
	const years = 100
	if seconds < 0 || seconds > years*366*24*60*60 {
		return fault.New(fault.Invalid, "a client has to expire within the next %d years, or never", years).Try("--expires 30d").Says(fault.ExpiryTooFar)
	}
	return nil
}

// expiryIn returns the time that is the given number of seconds from now. For 0 seconds it returns
// the zero time, which means never.
func expiryIn(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(time.Now().Unix()+seconds, 0)
}

// clientChange returns the change that sets the client fields of a device's record.
func clientChange(id identity.NodeID, c trust.Client) []*warrenv1.MemberChange {
	return []*warrenv1.MemberChange{{
		Node: id[:], Client: &warrenv1.ClientRecord{Gateway: c.Gateway[:], Wireguard: c.WireGuard[:], Expires: directory.UnixOrZero(c.Expires)},
	}}
}

// describeClient returns the API message for the client d. Its state comes from its gateway's
// report.
func describeClient(log trust.Shown, d trust.Device, reports presence.ClientReports) *gatewayv1.Client {
	gateway, _ := log.Device(d.Client.Gateway)
	tunnel, gatewayAnswered := reports[d.ID]
	out := &gatewayv1.Client{
		Id: d.ID.String(), Name: d.Name, Gateway: gateway.Name, Addresses: directory.Addresses(log, d), Owner: d.Owner, Tags: d.Tags,
		Expires: directory.UnixOrZero(d.Client.Expires), LastHandshake: tunnel.GetLastHandshake(), RxBytes: tunnel.GetRxBytes(), TxBytes: tunnel.GetTxBytes(),
	}

	switch {
	case tunnel.GetConnected(): // checked first: the gateway's clock decides on expiry, not ours
		out.State = "connected"
	case presence.ClientExpired(d):
		out.State = presence.StateExpired
	case !gatewayAnswered:
		out.State = presence.StateUnknown
	case tunnel.GetSeen():
		out.State = "idle"
	default:
		out.State = "never"
	}
	return out
}
