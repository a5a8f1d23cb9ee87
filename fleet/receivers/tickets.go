package receivers

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v3"
)

// TicketsSince is the key of the time from which a mail or chat receiver gets tickets. It stands in
// the file so that all controllers agree on it, also after a restart or a restore.
const TicketsSince = "tickets_since"

// sendsTicketsToPeople reports whether a receiver gets tickets, and is no webhook.
func sendsTicketsToPeople(receiver *yaml.Node) bool {
	return get(receiver, "tickets") != nil && get(receiver, "webhook") == nil
}

// DateTickets sets TicketsSince, whatever the file had there. A receiver keeps the time that it has in
// the file in force, unless it now gets the tickets of more customers. The others start now.
func (f *File) DateTickets(inForce *File, now time.Time) {
	f.expand()
	for _, receiver := range list(get(f.root, Receivers)) {
		if !sendsTicketsToPeople(receiver) {
			set(receiver, TicketsSince, "")
			continue
		}

		name := value(receiver, "name")
		since := value(inForce.receiver(name), TicketsSince)
		if since == "" || hasMoreCustomers(inForce.customersOf(name), f.customersOf(name)) {
			since = now.UTC().Format(time.RFC3339Nano)
		}
		set(receiver, TicketsSince, since)
	}
}

// customersOf lists the customers in the routes to a receiver. The empty one stands for all.
func (f *File) customersOf(receiver string) []string {
	var customers []string
	for _, route := range list(get(f.root, Routes)) {
		leadsThere := slices.Contains(values(route, "to"), receiver)
		switch {
		case !leadsThere, get(route, "site") != nil: // no ticket has a site
		case get(route, "customer") == nil:
			customers = append(customers, "")
		default:
			customers = append(customers, values(route, "customer")...)
		}
	}
	return customers
}

func hasMoreCustomers(before, after []string) bool {
	isNew := func(customer string) bool { return !slices.Contains(before, customer) }
	return isNew("") && slices.ContainsFunc(after, isNew)
}
