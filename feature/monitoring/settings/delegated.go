package settings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet/receivers"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
)

// fileOf returns the code of the customer whose own receivers file the caller means by a label, which
// may be empty. The empty code is the mesh's file, which only admins get.
func (e *Editor) fileOf(ctx context.Context, label string) (string, error) {
	who, err := e.Caller.WhoManager(ctx)
	if err != nil {
		return "", err
	}
	if who.Admin {
		return e.CustomerFor(ctx, &label, nil)
	}
	mandate, err := caller.MandateFor(who, label)
	return mandate.Customer, err
}

// fileEditedBy is fileOf for a request, which may name the customer in a receiver's whole name or, from
// a manager, in a route. It shortens such names to those within the file.
func (e *Editor) fileEditedBy(ctx context.Context, req *fleetv1.EditReceiversRequest) (string, error) {
	who, _ := e.Caller.Who(ctx) // fileOf refuses a stranger
	label := req.GetCustomer()
	for _, edit := range req.GetEdits() {
		fields := edit.GetFields()
		if code, name, ok := receivers.CutCustomerName(edit.GetId()); ok {
			label = code
			edit.Id = name
		}
		if len(who.Mandates) == 0 {
			continue
		}
		label = cmp.Or(label, fields["customer"])
		if cmp.Or(fields["webhook"], fields["teams"], fields["url"], fields["desk"]) != "" {
			return "", caller.Refusal(trust.OutsideMandate("a manager adds only mail receivers"))
		}
		for key := range fields {
			if strings.HasPrefix(key, "smtp.") {
				return "", caller.Refusal(trust.OutsideMandate("only an admin sets the mail server"))
			}
		}
	}

	if _, isCode := who.Mandate(label); len(who.Mandates) > 0 && label != "" && !isCode {
		places, err := e.listPlaces(ctx, "")
		if err != nil {
			return "", err
		}
		if meant := places.Customers(label); len(meant) == 1 {
			label = meant[0]
		}
	}
	return e.fileOf(ctx, label)
}

// putFile is putWithSchedules for the mesh's file, or for a customer's own, which has no secrets.
func (e *Editor) putFile(ctx context.Context, customer string, text []byte, renamed map[string]string, ifRevision *uint64, dryRun bool) (*fleetv1.ReceiversFile, error) {
	if customer == "" {
		return e.putWithSchedules(ctx, text, renamed, ifRevision, dryRun)
	}
	w, err := e.NewWriter(ctx, document.Draft{Kind: document.CustomerReceivers, Name: customer, Customer: customer, Body: text})
	if err != nil {
		return nil, err
	}
	checker := client.NewChecker(rpc.Client(e.Controllers, controller.URL, client.Options()...))
	checked, err := checker.CheckReceivers(ctx, &fleetv1.CheckReceiversRequest{Text: text, Customer: customer})
	if err != nil {
		return nil, err
	}
	file, err := receivers.Parse(text)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("again after saving it as UTF-8")
	}

	old, err := e.receiversInForce(ctx, customer)
	if err != nil {
		return nil, err
	}
	if err := e.prepareFile(ctx, file, customer, old); err != nil {
		return nil, err
	}
	out := &fleetv1.ReceiversFile{Before: old.text, Items: file.Items(), Warnings: checked.Warnings}
	if out.Text, err = file.Text(); err != nil {
		return nil, err
	}

	w.Draft.Body = []byte(out.GetText())
	w.IfRevision = ifRevision
	w.DryRun = dryRun
	w.ComparesBody = true
	v, err := w.Write(ctx)
	out.Revision = v.GetRevision()
	out.Unchanged = out.GetText() == old.text && out.GetRevision() == old.revision
	return out, err
}

// managedReceivers gives a manager their customer's own file. The files of several customers follow
// each other as YAML documents, for reading only.
func (e *Editor) managedReceivers(ctx context.Context, manager trust.Technician) (*fleetv1.DocumentVersion, error) {
	files, err := e.List(ctx, document.CustomerReceivers)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fault.New(fault.NotFound, "no manager has added a receiver yet").Because(client.NoDocument).Try("warren alerts notify add mail NAME ADDRESS")
	}
	if len(manager.Mandates) > 1 {
		var text []byte
		for _, file := range files {
			text = fmt.Appendf(text, "--- # %s\n%s", file.GetName(), file.GetBody())
		}
		files[0].Body = text
	}
	return files[0], nil
}

// dropOwnDocuments deletes what the managers of a customer wrote, and counts it.
func (e *Editor) dropOwnDocuments(ctx context.Context, code string, dryRun bool) (found int, _ error) {
	for _, kind := range []string{document.CustomerThresholds, document.CustomerReceivers} {
		all, err := e.List(ctx, kind)
		if err != nil {
			return 0, err
		}
		i := slices.IndexFunc(all, func(v *fleetv1.DocumentVersion) bool { return v.GetName() == code })
		if i < 0 {
			continue
		}
		found++
		if !dryRun {
			if err := e.Deleting(all[i])(ctx); err != nil {
				return 0, err
			}
		}
	}
	return found, nil
}

// Signed lists the thresholds and mail receivers of the customers that a technician has ever managed.
// These stay when the technician leaves, and some addresses may be their own.
func (e *Editor) Signed(ctx context.Context, technician string) (items []host.Item, _ error) {
	log := e.View.Now().Log
	if !log.HasProviderRecords() {
		return nil, nil
	}
	t, _ := log.TechnicianByName(technician)
	items, err := e.managedThresholds(ctx, t)
	if err != nil {
		return nil, err
	}

	files, err := e.List(ctx, document.CustomerReceivers)
	for _, v := range files {
		file, err := receivers.Parse(v.GetBody())
		if err != nil || len(log.MandatesEver(t.Key, v.GetName())) == 0 {
			continue
		}
		for _, it := range file.Items() {
			if it.GetSection() == receivers.Receivers {
				items = append(items, host.Item{Shown: &customerv1.OffboardingItem{
					Kind: "receiver", Name: receivers.CustomerName(v.GetName(), it.GetId()), Note: "managed",
					Detail: strings.ReplaceAll(it.GetFields()["mail"], "\n", ", "),
				}})
			}
		}
	}
	return items, err
}
