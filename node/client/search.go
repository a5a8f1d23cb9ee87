package client

import (
	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet"
	"warren/fleet/search"
)

// SearchFields lists the fields that search expressions can use. It needs no node.
func SearchFields() []*fleetv1.SearchField { return search.Fields() }

// SearchWarnings returns warnings about parts of a query that are valid but probably mistakes. It
// needs no node.
func SearchWarnings(query string) []string { return search.Warnings(query) }

// EventsMissingUntil is fleet.EventsMissingUntil.
func EventsMissingUntil(list *fleetv1.EventsResponse) int64 { return fleet.EventsMissingUntil(list) }

// DeviceRecord converts a device to the record that searches use.
func DeviceRecord(d *warrenv1.Device) *fleetv1.DeviceRecord {
	return &fleetv1.DeviceRecord{
		Id: d.GetId(), Name: d.GetName(), Role: d.GetRole(), Addresses: d.GetAddresses(), Tags: d.GetTags(), Support: d.GetSupport(),
		Site: d.GetSite(), Customer: d.GetCustomer(), Ownership: d.GetOwnership(), Owner: d.GetOwner(), Routes: d.GetRoutes(),
		Online: d.GetOnline(), Revoked: d.GetRevoked(), Joined: d.GetJoined() * 1000, Expires: d.GetExpires() * 1000, State: d.GetState(),
		Asleep: d.GetAsleep(), Final: d.GetFinal(), Unconfirmed: d.GetUnconfirmed(), Removed: d.GetRemoved(),
	}
}
