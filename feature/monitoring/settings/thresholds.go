package settings

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/host"
)

// EditThresholds passes the adjustments of alert rules through edit, and signs the result if it
// differs. It calls edit again if somebody else has changed the document meanwhile. customer is the
// code of the customer whose own document is meant, or empty for the mesh's document.
func (e *Editor) EditThresholds(ctx context.Context, customer string, dryRun bool, edit func([]*fleetv1.Adjustment) []*fleetv1.Adjustment) error {
	draft := document.Draft{Kind: fleet.ThresholdsDocument}
	if customer != "" {
		draft = document.Draft{Kind: document.CustomerThresholds, Name: customer, Customer: customer}
	}
	w, err := e.NewWriter(ctx, draft)
	if err != nil {
		return err
	}
	w.DryRun = dryRun
	_, err = w.Edit(ctx, func(old *fleetv1.DocumentVersion) error { return e.draftThresholds(w, old, edit) })
	return err
}

// draftThresholds applies edit to the adjustments in old, and puts the result into the writer's
// draft. It also drops the adjustments of revoked members. It returns documents.ErrUnchanged if
// edit changes nothing.
func (e *Editor) draftThresholds(w *documents.Writer, old *fleetv1.DocumentVersion, edit func([]*fleetv1.Adjustment) []*fleetv1.Adjustment) (err error) {
	customer := w.Draft.Name
	var before fleetv1.Adjustments
	// A customer's document that cannot be read has no effect, and may be overwritten.
	if err := proto.Unmarshal(old.GetBody(), &before); err != nil && customer == "" {
		return fault.New(fault.Conflict, "this machine cannot read the thresholds: %w", err).Try("again after upgrading it").Says(fault.ThisOutdated)
	}

	after := &fleetv1.Adjustments{Adjustments: edit(proto.CloneOf(&before).GetAdjustments())}
	slices.SortFunc(after.GetAdjustments(), func(a, b *fleetv1.Adjustment) int {
		return cmp.Or(cmp.Compare(a.GetRule(), b.GetRule()), cmp.Compare(a.GetOn(), b.GetOn()))
	})
	if proto.Equal(&before, after) {
		return documents.ErrUnchanged
	}

	after.Adjustments = slices.DeleteFunc(after.Adjustments, func(a *fleetv1.Adjustment) bool { return e.memberOfAdjustment(a).Revoked })
	if customer == "" {
		w.Draft.Customer = e.customerOfChange(before.GetAdjustments(), after.GetAdjustments())
	}

	if w.Draft.Body, err = proto.Marshal(after); err != nil {
		return err
	}
	if len(w.Draft.Body) > w.Kind.MaxBody {
		return fault.New(fault.Invalid, "there is no room for %d adjustments of rules", len(after.GetAdjustments())).Try("one for a site or a customer in place of its machines").
			Says(fault.NoRoom)
	}
	return nil
}

// customerOfChange returns the code of the customer whose adjustments differ between two lists. It
// returns "" unless all differences concern one customer.
func (e *Editor) customerOfChange(before, after []*fleetv1.Adjustment) string {
	type key struct{ rule, on string }
	changed := map[key]*fleetv1.Adjustment{}
	// An adjustment that is equal in both lists cancels out, so only the changed ones remain.
	for _, a := range slices.Concat(before, after) {
		if k := (key{a.GetRule(), a.GetOn()}); proto.Equal(changed[k], a) {
			delete(changed, k)
		} else {
			changed[k] = a
		}
	}

	var labels []string
	for _, a := range changed {
		label := e.memberOfAdjustment(a).Customer
		if code, ok := strings.CutPrefix(a.GetOn(), fleet.OnCustomer); ok {
			label = code
		} else if site, ok := strings.CutPrefix(a.GetOn(), fleet.OnSite); ok {
			label = documents.CustomerOfSite(site)
		}
		labels = append(labels, label)
	}
	return documents.OnlyCustomer(labels...)
}

// memberOfAdjustment returns the member that an adjustment is for. It returns the zero Device if
// the target is not a member.
func (e *Editor) memberOfAdjustment(a *fleetv1.Adjustment) trust.Device {
	id, err := identity.ParseNodeID(strings.TrimPrefix(a.GetOn(), fleet.OnDevice))
	if err != nil {
		return trust.Device{}
	}
	d, _ := e.View.Now().Log.Device(id)
	return d
}

// managedThresholds lists the adjustments that managers have set for the customers that t has ever
// managed. It lists all of them, because an adjustment does not record which manager set it.
func (e *Editor) managedThresholds(ctx context.Context, t trust.Technician) (items []host.Item, _ error) {
	versions, err := e.List(ctx, document.CustomerThresholds)
	for _, v := range versions {
		var all fleetv1.Adjustments
		hasManaged := len(e.View.Now().Log.MandatesEver(t.Key, v.GetName())) > 0
		if !hasManaged || proto.Unmarshal(v.GetBody(), &all) != nil {
			continue
		}

		for _, a := range all.GetAdjustments() {
			detail := client.Setting(a, "") + ", " + cmp.Or(e.memberOfAdjustment(a).Name, a.GetOn())
			shown := &customerv1.OffboardingItem{Kind: "threshold", Name: a.GetRule(), Id: a.GetOn(), Detail: detail, Note: "managed"}
			items = append(items, host.Item{Shown: shown})
		}
	}

	return items, err
}

// droppedSettings describes the settings that dropCustomer removes.
type droppedSettings struct {
	thresholds, routes int
	// documents counts the customer's own documents, which its managers wrote.
	documents int
	receivers []string
}

// dropCustomer removes the adjustments for a customer, its sites and its members, and the
// customer's own documents. It also takes the customer out of the routes, and removes the receivers
// that served only that customer. It can safely be repeated.
func (e *Editor) dropCustomer(ctx context.Context, code string, dryRun bool) (out droppedSettings, _ error) {
	isCustomersSite := map[string]bool{} // A site is the customer's if all of its members are.
	for d := range e.View.Now().Log.Devices() {
		allSoFar, seen := isCustomersSite[d.Site]
		isCustomersSite[d.Site] = (allSoFar || !seen) && identity.SameCustomer(d.Customer, code)
	}

	err := e.EditThresholds(ctx, "", dryRun, func(all []*fleetv1.Adjustment) []*fleetv1.Adjustment {
		n := len(all)
		all = slices.DeleteFunc(all, func(a *fleetv1.Adjustment) bool {
			if site, ok := strings.CutPrefix(a.GetOn(), fleet.OnSite); ok {
				// ShortSite changes a site's name only if the name begins with the customer's code.
				return isCustomersSite[site] || identity.ShortSite(site, code) != site
			}
			return a.GetOn() == fleet.OnCustomer+code || identity.SameCustomer(e.memberOfAdjustment(a).Customer, code)
		})
		out.thresholds = n - len(all)
		return all
	})
	if err != nil {
		return out, err
	}

	if out.documents, err = e.dropOwnDocuments(ctx, code, dryRun); err != nil {
		return out, err
	}
	_, err = e.editFile(ctx, "", nil, dryRun, func(file *receivers.File) (bool, error) {
		out.routes, out.receivers = file.DropCustomer(code)
		return out.routes > 0, nil
	})
	return out, err
}
