package receivers

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v3"
)

// TicketsSince is the key for the time from which a mail or chat receiver gets tickets. The time is
// stored in the file so that all controllers agree on it, even after a restart or a restore.
const TicketsSince = "tickets_since"

// sendsTicketsToPeople reports whether a receiver gets tickets and is not a webhook.
func sendsTicketsToPeople(receiver *yaml.Node) bool {
	return nodeAt(receiver, "tickets") != nil && nodeAt(receiver, "webhook") == nil
}

// SetTicketsSince sets the key TicketsSince for each receiver that sends tickets to people, and
// removes it from the others. It ignores any value that f has there. A receiver keeps its time from
// the current file, unless f gives it the tickets of more customers. Otherwise its time is now.
func (f *File) SetTicketsSince(current *File, now time.Time) {
	f.expandAliases()
	for _, receiver := range listItems(nodeAt(f.root, Receivers)) {
		if !sendsTicketsToPeople(receiver) {
			setField(receiver, TicketsSince, "")
			continue
		}

		name := stringAt(receiver, "name")
		since := stringAt(current.findReceiver(name), TicketsSince)
		if since == "" || hasMoreCustomers(current.routedCustomers(name), f.routedCustomers(name)) {
			since = now.UTC().Format(time.RFC3339Nano)
		}
		setField(receiver, TicketsSince, since)
	}
}

// routedCustomers returns the customers whose tickets the routes send to a receiver. The empty
// string stands for all customers.
func (f *File) routedCustomers(receiver string) []string {
	var customers []string
	for _, route := range listItems(nodeAt(f.root, Routes)) {
		leadsToReceiver := slices.Contains(stringsAt(route, "to"), receiver)
		switch {
		case !leadsToReceiver, nodeAt(route, "site") != nil:
			// A route for a site never matches, since tickets have no site.
		case nodeAt(route, "customer") == nil:
			customers = append(customers, "")
		default:
			customers = append(customers, stringsAt(route, "customer")...)
		}
	}
	return customers
}

// hasMoreCustomers reports whether after includes a customer that before does not. The empty string
// stands for all customers.
func hasMoreCustomers(before, after []string) bool {
	isNew := func(customer string) bool { return !slices.Contains(before, customer) }
	// If before includes all customers, no customer is new.
	return isNew("") && slices.ContainsFunc(after, isNew)
}
