package directory

import (
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/node/client"
	"warren/node/presence"
)

// Describe returns a machine as device lists show it. It combines the machine's signed record with
// a snapshot of which machines are online.
func Describe(log trust.Shown, d trust.Device, onlineStates presence.Sight) *warrenv1.Device {
	out := &warrenv1.Device{
		Id: d.ID.String(), Name: d.Name, Role: d.Role(), Addresses: Addresses(log, d), Tags: d.Tags,
		Site: d.Site, Customer: d.Customer, Ownership: "managed", Owner: d.Owner, Routes: RouteTexts(d),
		Online: onlineStates.Online(d), State: onlineStates.State(d), Asleep: onlineStates.Asleep(d), Revoked: d.Revoked, Joined: d.NotBefore.Unix(),
	}
	if d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
		out.Ownership = "byod"
		out.Support = invite.SupportWord(d.Support)
	}

	out.Expires = UnixOrZero(d.NotAfter)
	out.Final = d.Final // the record cannot be renewed
	out.Unconfirmed = d.Unconfirmed
	out.Removed = d.Removed
	out.Left = d.Revoked && log.HasLeft(d)

	if isStockClient := d.Client != nil; isStockClient {
		out.Role = client.RoleClient
		out.Expires = UnixOrZero(d.Client.Expires)
	}
	return out
}

// RouteTexts returns a gateway's routes as strings.
func RouteTexts(d trust.Device) []string {
	var out []string
	for _, p := range d.Routes {
		out = append(out, p.String())
	}
	return out
}

// Addresses returns a machine's overlay addresses, IPv6 first.
func Addresses(log trust.Records, d trust.Device) []string {
	out := []string{log.Mesh().Address(d.ID).String()}
	if d.IPv4.IsValid() {
		out = append(out, d.IPv4.String())
	}
	return out
}

// UnixOrZero returns t in Unix seconds for the API, in which 0 stands for the zero time.
func UnixOrZero(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.Unix()
}
