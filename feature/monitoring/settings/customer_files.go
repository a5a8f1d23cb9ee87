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

// resolveFileOwner returns the code of the customer whose own receivers file the caller means.
// label names the customer, and may be empty. An empty result means the mesh's file, which only
// admins may edit.
func (e *Editor) resolveFileOwner(ctx context.Context, label string) (string, error) {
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

// fileOwnerOfRequest is like resolveFileOwner, for a request to edit receivers. The request may
// also name the customer as the prefix of a receiver's name or, if it comes from a manager, in a
// route. Such a prefix is removed from the request. Edits that only admins may make are refused for
// a manager.
func (e *Editor) fileOwnerOfRequest(ctx context.Context, req *fleetv1.EditReceiversRequest) (string, error) {
	who, _ := e.Caller.Who(ctx) // resolveFileOwner refuses an unknown caller
	label := req.GetCustomer()
	for _, edit := range req.GetEdits() {
		fields := edit.GetFields()
		if code, name, ok := receivers.CutCustomerName(edit.GetId()); ok {
			label = code
			edit.Id = name
		}

		// The rest applies only to managers.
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

	// A manager may give the customer's name instead of its code.
	if _, isCode := who.Mandate(label); len(who.Mandates) > 0 && label != "" && !isCode {
		places, err := e.listPlaces(ctx, "")
		if err != nil {
			return "", err
		}
		if codes := places.Customers(label); len(codes) == 1 {
			label = codes[0]
		}
	}
	return e.resolveFileOwner(ctx, label)
}

// putFile checks and signs a receivers file. If customer is empty, it is the mesh's file, and
// putWithSchedules does the work. Otherwise it is that customer's own file, which has no secrets.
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

// managedReceivers returns the own receivers file of a manager's customer. For a manager of several
// customers it joins the files as YAML documents; that text is for reading only.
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

// dropOwnDocuments deletes the thresholds and the receivers file that a customer's managers wrote.
// It returns how many of these two documents existed.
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

// Signed lists the thresholds and mail receivers of the customers that a technician has ever
// managed. These settings stay when the technician leaves, and some of the mail addresses may be
// the technician's own.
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
		// Skip an unreadable file, and the file of a customer that the technician has never
		// managed.
		if err != nil || len(log.MandatesEver(t.Key, v.GetName())) == 0 {
			continue
		}
		for _, item := range file.Items() {
			if item.GetSection() == receivers.Receivers {
				items = append(items, host.Item{Shown: &customerv1.OffboardingItem{
					Kind: "receiver", Name: receivers.CustomerName(v.GetName(), item.GetId()), Note: "managed",
					Detail: strings.ReplaceAll(item.GetFields()["mail"], "\n", ", "),
				}})
			}
		}
	}
	return items, err
}
