package vulnerabilities

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/vulnerability"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
)

const (
	maxAcceptance = 366 * 24 * time.Hour
	maxReason     = 200 // bytes
)

// acceptanceService signs and withdraws acceptances. Each is a document of one customer, which expires.
type acceptanceService struct{ *feature }

// Accept implements AcceptanceService. A new acceptance replaces a machine's earlier one of the same CVE.
func (s acceptanceService) Accept(ctx context.Context, req *fleetv1.AcceptRequest) (*fleetv1.AcceptResponse, error) {
	person, err := s.caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}
	cve, err := vulnerability.ParseID(req.GetCve())
	if err != nil {
		return nil, err
	}
	if err := checkTerms(req, time.Now()); err != nil {
		return nil, err
	}
	machines, err := s.selectMachines(ctx, person, req.GetSelector())
	if err != nil {
		return nil, err
	}

	var drafts []document.Draft
	if !req.GetRemove() {
		drafts = draftAcceptances(&fleetv1.Acceptance{Cve: cve, Until: req.GetUntil(), Reason: strings.TrimSpace(req.GetReason())}, machines)
	}
	withdrawals, withdrawn, err := s.draftWithdrawals(ctx, cve, machines, drafts)
	if err != nil {
		return nil, err
	}

	out := &fleetv1.AcceptResponse{Cve: cve}
	for _, m := range machines {
		if !req.GetRemove() || withdrawn[m.ID.String()] {
			out.Devices = append(out.Devices, m.Name)
		}
	}
	if len(out.GetDevices()) == 0 {
		return nil, fault.New(fault.NotFound, "%s is not accepted on any of these machines", cve).Try("warren patches vulnerabilities --cve %s --all", cve)
	}
	if req.GetDryRun() {
		return out, nil
	}

	for _, draft := range slices.Concat(drafts, withdrawals) {
		if _, err := s.documents.Write(ctx, draft); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func checkTerms(req *fleetv1.AcceptRequest, now time.Time) error {
	lasts := time.UnixMilli(req.GetUntil()).Sub(now)
	reason := strings.TrimSpace(req.GetReason())
	switch {
	case len(req.GetSelector()) == 0:
		return fault.New(fault.Invalid, "no machine is named").Try("--on SELECTOR")
	case req.GetRemove():
		return nil
	case lasts <= 0 || lasts > maxAcceptance:
		return fault.New(fault.Invalid, "an acceptance has to end within a year").Try("--until 90d")
	case reason == "":
		return fault.New(fault.Invalid, "an acceptance needs a reason").Try("--reason 'the service is not reachable from outside'")
	case len(reason) > maxReason || strings.ContainsFunc(reason, unicode.IsControl):
		return fault.New(fault.Invalid, "the reason has to be one line of at most %d bytes", maxReason).Try("a shorter one")
	}
	return nil
}

// selectMachines returns the managed members that a selector stands for, if a person may decide for all of them.
func (s acceptanceService) selectMachines(ctx context.Context, person trust.Technician, selector []string) ([]trust.Device, error) {
	machines, err := s.devices.Select(ctx, selector)
	if err != nil {
		return nil, err
	}

	machines = slices.DeleteFunc(machines, func(d trust.Device) bool { return d.Client != nil || d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD })
	if len(machines) == 0 {
		return nil, fault.New(fault.NotFound, "no managed machine matches %.200s", strings.Join(selector, " ")).Try("warren devices")
	}
	for _, d := range machines {
		if !person.Admin && !person.Manages(d.Customer) {
			return nil, fault.New(fault.Denied, "%s belongs to no customer that %s manages", d.Name, person.Name).Try("only your customers' machines, or ask an admin")
		}
	}
	return machines, nil
}

// draftAcceptances returns a document with the terms for each customer of some machines.
func draftAcceptances(terms *fleetv1.Acceptance, machines []trust.Device) (drafts []document.Draft) {
	byCustomer := map[string][]string{}
	for _, d := range machines {
		code := identity.CustomerCode(d.Customer)
		byCustomer[code] = append(byCustomer[code], d.ID.String())
	}

	for _, code := range slices.Sorted(maps.Keys(byCustomer)) {
		body := proto.CloneOf(terms)
		body.Machines = slices.Sorted(slices.Values(byCustomer[code]))
		// The audit log shows the name. The hash lets a repeated command replace its own document.
		hash := sha256.Sum256([]byte(code + " " + strings.Join(body.GetMachines(), " ")))
		name := fmt.Sprintf("%s-%x", strings.ToLower(strings.ReplaceAll(body.GetCve(), ":", "-")), hash[:6])
		drafts = append(drafts, draftOf(name, code, body))
	}
	return drafts
}

// draftOf returns the document for an acceptance, which is a deletion if it has no machine.
func draftOf(name, customer string, body *fleetv1.Acceptance) document.Draft {
	draft := document.Draft{Kind: fleet.AcceptanceDocument, Name: name, Customer: customer, Deleted: len(body.GetMachines()) == 0}
	if !draft.Deleted {
		draft.Expires = time.UnixMilli(body.GetUntil())
		draft.Body, _ = proto.Marshal(body) // its text has come in a message
	}
	return draft
}

// draftWithdrawals returns the changes that take some machines out of the stored acceptances of a CVE, and the
// IDs of the machines that these had. It leaves out the documents that are replaced anyway.
func (s acceptanceService) draftWithdrawals(ctx context.Context, cve string, machines []trust.Device, replacing []document.Draft) (drafts []document.Draft, withdrawn map[string]bool, _ error) {
	stored, err := s.documents.ListIfSupported(ctx, fleet.AcceptanceDocument)
	if err != nil {
		return nil, nil, err
	}

	selected := map[string]bool{}
	for _, d := range machines {
		selected[d.ID.String()] = true
	}

	withdrawn = map[string]bool{}
	for _, v := range stored {
		body := &fleetv1.Acceptance{}
		isReplaced := slices.ContainsFunc(replacing, func(d document.Draft) bool { return d.Name == v.GetName() })
		if isReplaced || proto.Unmarshal(v.GetBody(), body) != nil || body.GetCve() != cve {
			continue
		}

		var kept []string
		for _, id := range body.GetMachines() {
			if selected[id] {
				withdrawn[id] = true
			} else {
				kept = append(kept, id)
			}
		}
		if len(kept) < len(body.GetMachines()) {
			body.Machines = kept
			drafts = append(drafts, draftOf(v.GetName(), v.GetCustomer(), body))
		}
	}
	return drafts, withdrawn, nil
}

// listAcceptancesOf lists the acceptances of a customer who leaves.
func (f *feature) listAcceptancesOf(ctx context.Context, customer host.Customer) (items []host.Item, _ error) {
	stored, err := f.documents.ListIfSupported(ctx, fleet.AcceptanceDocument)
	for _, v := range stored {
		if v.GetCustomer() != customer.Code {
			continue
		}
		var body fleetv1.Acceptance
		_ = proto.Unmarshal(v.GetBody(), &body) // one that cannot be read goes too
		shown := &customerv1.OffboardingItem{Kind: fleet.AcceptanceDocument, Name: body.GetCve(), Id: v.GetName()}
		items = append(items, host.Item{Shown: shown, End: f.documents.Deleting(v)})
	}
	return items, err
}

// listAcceptancesBy lists the acceptances of a technician who leaves. They stay in force, and so hide findings.
func (f *feature) listAcceptancesBy(ctx context.Context, technician string) (items []host.Item, _ error) {
	stored, err := f.documents.ListIfSupported(ctx, fleet.AcceptanceDocument)
	for _, v := range stored {
		var body fleetv1.Acceptance
		if v.GetAuthor() != technician || proto.Unmarshal(v.GetBody(), &body) != nil {
			continue
		}

		detail := fmt.Sprintf("until %s: %s", time.UnixMilli(body.GetUntil()).UTC().Format(time.DateOnly), body.GetReason())
		shown := &customerv1.OffboardingItem{Kind: fleet.AcceptanceDocument, Name: body.GetCve(), Id: v.GetName(), Detail: detail, Note: "managed"}
		items = append(items, host.Item{Shown: shown, Signer: v.GetAuthorKey()})
	}
	return items, err
}
