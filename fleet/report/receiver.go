package report

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// CheckReceiver returns an error unless a report for selector may be sent to the named receiver,
// which must be a mail receiver in known. A receiver that is restricted to some customers gets no
// report that covers anybody else.
func (src Source) CheckReceiver(ctx context.Context, known *fleetv1.ReceiverList, name string, selector []string) error {
	index := slices.IndexFunc(known.GetReceivers(), func(r *fleetv1.ReceiverState) bool { return r.GetName() == name && r.GetKind() == "mail" })
	switch {
	case index < 0:
		return rpc.Refuse(connect.CodeNotFound, "warren alerts notify show, or add one with warren alerts notify apply FILE", "there is no mail receiver named %q", name)
	case strings.Contains(name, ":"): // a receiver in a customer's own file; see receivers.CustomerName
		return rpc.Refuse(connect.CodeInvalidArgument, "a receiver from warren alerts notify show", "managers choose the addresses of %q, so it gets no reports", name)
	}

	allowed := known.GetReceivers()[index].GetCustomers()
	if len(allowed) == 0 {
		return nil
	}
	other, err := src.findOutsideCustomers(ctx, selector, allowed)
	if err != nil || other == "" {
		return err
	}
	return rpc.Refuse(connect.CodeInvalidArgument, "another receiver, or a report of customer:"+allowed[0],
		"the receiver %q is only for %s, and the report covers %s", name, strings.Join(allowed, ", "), other)
}

// findOutsideCustomers looks for a machine or customer that selector covers and that is outside the
// allowed customers. It returns a description for an error message, or "" if it finds none.
func (src Source) findOutsideCustomers(ctx context.Context, selector, allowed []string) (string, error) {
	if len(selector) == 0 {
		return "all machines", nil
	}

	// A customer counts even if it has no machines, since a summary includes the machines that it
	// had earlier.
	needsSearch := false
	for _, word := range selector {
		code := CustomerOf([]string{word})
		needsSearch = needsSearch || code == ""
		if code != "" && !slices.Contains(allowed, code) {
			return "the customer " + code, nil
		}
	}
	if !needsSearch {
		return "", nil
	}

	machines, _, err := src.selectMachines(ctx, selector)
	for _, hit := range machines {
		switch code := identity.CustomerCode(hit.GetRecord().GetCustomer()); {
		case code == "":
			return hit.GetRecord().GetName() + ", which belongs to no customer", nil
		case !slices.Contains(allowed, code):
			return hit.GetRecord().GetName() + " of the customer " + code, nil
		}
	}
	return "", err
}
