package vulnerabilities

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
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
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/host"
)

const (
	maxAcceptanceDuration = 366 * 24 * time.Hour
	maxReasonBytes        = 200
)

// acceptanceService signs and withdraws acceptances. An acceptance is a decision to leave a
// vulnerability open on some machines for a time. Each one is an expiring document that belongs to
// one customer.
type acceptanceService struct{ *feature }

// Accept implements AcceptanceService. It signs an acceptance for the selected machines, or
// withdraws it if the request has Remove set. A new acceptance replaces a machine's earlier
// acceptance of the same CVE.
func (s acceptanceService) Accept(ctx context.Context, req *fleetv1.AcceptRequest) (*fleetv1.AcceptResponse, error) {
	person, err := s.caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}

	cve, err := vulnerability.ParseID(req.GetCve())
	if err != nil {
		return nil, err
	}
	if err := checkAcceptRequest(req, time.Now()); err != nil {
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

	selected := map[string]bool{}
	for _, d := range machines {
		selected[d.ID.String()] = true
	}
	earlier, wasAccepted, err := s.findEarlierAcceptances(ctx, cve, selected, drafts)
	if err != nil {
		return nil, err
	}

	// The response lists the machines that the request affects. A withdrawal affects only those
	// that had an acceptance.
	response := &fleetv1.AcceptResponse{Cve: cve}
	for _, m := range machines {
		if !req.GetRemove() || wasAccepted[m.ID.String()] {
			response.Devices = append(response.Devices, m.Name)
		}
	}
	if len(response.GetDevices()) == 0 {
		return nil, fault.New(fault.NotFound, "%s is not accepted on any of these machines", cve).Try("warren patches vulnerabilities --cve %s --all", cve).
			Says(fault.DoneAlready)
	}
	if req.GetDryRun() {
		return response, nil
	}

	// Write the new acceptances first, and then take the machines out of the earlier ones.
	for _, draft := range drafts {
		if _, err := s.documents.Write(ctx, draft, nil); err != nil {
			return nil, err
		}
	}
	for _, v := range earlier {
		if err := s.withdrawMachines(ctx, v, selected); err != nil {
			return nil, err
		}
	}
	return response, nil
}

func checkAcceptRequest(req *fleetv1.AcceptRequest, now time.Time) error {
	duration := time.UnixMilli(req.GetUntil()).Sub(now)
	reason := strings.TrimSpace(req.GetReason())
	switch {
	case len(req.GetSelector()) == 0:
		return fault.New(fault.Invalid, "no machine is named").Try("--on SELECTOR").Says(fault.NoDevicesNamed)
	case req.GetRemove():
		return nil
	case duration <= 0 || duration > maxAcceptanceDuration:
		return fault.New(fault.Invalid, "an acceptance has to end within a year").Try("--until 90d").Says(fault.TooFarAhead, "365")
	case reason == "":
		return fault.New(fault.Invalid, "an acceptance needs a reason").Try("--reason 'the service is not reachable from outside'").Says(fault.ReasonMissing)
	case len(reason) > maxReasonBytes || strings.ContainsFunc(reason, unicode.IsControl):
		return fault.New(fault.Invalid, "the reason has to be one line of at most %d bytes", maxReasonBytes).Try("a shorter one").
			Says(fault.ReasonTooLong, strconv.Itoa(maxReasonBytes))
	}
	return nil
}

// selectMachines returns the managed machines that a selector selects. It fails unless the person
// may accept risks for all of them.
func (s acceptanceService) selectMachines(ctx context.Context, person trust.Technician, selector []string) ([]trust.Device, error) {
	machines, err := s.devices.Select(ctx, selector)
	if err != nil {
		return nil, err
	}

	// Stock WireGuard clients and private (BYOD) machines are not managed.
	machines = slices.DeleteFunc(machines, func(d trust.Device) bool { return d.Client != nil || d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD })
	if len(machines) == 0 {
		return nil, fault.New(fault.NotFound, "no managed machine matches %.200s", strings.Join(selector, " ")).Try("warren devices").Says(fault.NoMatch)
	}
	for _, d := range machines {
		if !person.Admin && !person.Manages(d.Customer) {
			return nil, fault.New(fault.Denied, "%s belongs to no customer that %s manages", d.Name, person.Name).Try("only your customers' machines, or ask an admin").
				Says(fault.OutsideMandate, d.Name+" belongs to another customer")
		}
	}
	return machines, nil
}

// draftAcceptances returns one acceptance document for each customer of the machines. Each is a
// copy of terms that lists the customer's machines.
func draftAcceptances(terms *fleetv1.Acceptance, machines []trust.Device) (drafts []document.Draft) {
	byCustomer := map[string][]string{}
	for _, d := range machines {
		code := identity.CustomerCode(d.Customer)
		byCustomer[code] = append(byCustomer[code], d.ID.String())
	}

	for _, code := range slices.Sorted(maps.Keys(byCustomer)) {
		body := proto.CloneOf(terms)
		body.Machines = slices.Sorted(slices.Values(byCustomer[code]))
		// The name begins with the CVE, because the audit log shows it. The hash makes a repeated
		// command replace its own document.
		hash := sha256.Sum256([]byte(code + " " + strings.Join(body.GetMachines(), " ")))
		name := fmt.Sprintf("%s-%x", strings.ToLower(strings.ReplaceAll(body.GetCve(), ":", "-")), hash[:6])
		drafts = append(drafts, newAcceptanceDraft(name, code, body))
	}
	return drafts
}

// newAcceptanceDraft returns the document for an acceptance. If the acceptance lists no machine,
// the draft deletes the document.
func newAcceptanceDraft(name, customer string, body *fleetv1.Acceptance) document.Draft {
	draft := document.Draft{Kind: fleet.AcceptanceDocument, Name: name, Customer: customer, Deleted: len(body.GetMachines()) == 0}
	if !draft.Deleted {
		draft.Expires = time.UnixMilli(body.GetUntil())
		draft.Body, _ = proto.Marshal(body) // cannot fail: the strings came from a valid protobuf message
	}
	return draft
}

// findEarlierAcceptances returns the stored acceptances of a CVE that list any of the selected
// machines. accepted is the set of the IDs of those machines. It skips the documents that a draft
// in replacing will overwrite anyway.
func (s acceptanceService) findEarlierAcceptances(ctx context.Context, cve string, selected map[string]bool, replacing []document.Draft) (earlier []*fleetv1.DocumentVersion, accepted map[string]bool, _ error) {
	stored, err := s.documents.List(ctx, fleet.AcceptanceDocument)
	if err != nil {
		return nil, nil, err
	}

	accepted = map[string]bool{}
	for _, v := range stored {
		body := &fleetv1.Acceptance{}
		isReplaced := slices.ContainsFunc(replacing, func(d document.Draft) bool { return d.Name == v.GetName() })
		if isReplaced || proto.Unmarshal(v.GetBody(), body) != nil || body.GetCve() != cve {
			continue
		}

		ids := slices.DeleteFunc(body.GetMachines(), func(id string) bool { return !selected[id] })
		for _, id := range ids {
			accepted[id] = true
		}
		if len(ids) > 0 {
			earlier = append(earlier, v)
		}
	}
	return earlier, accepted, nil
}

// withdrawMachines removes the selected machines from an acceptance.
func (s acceptanceService) withdrawMachines(ctx context.Context, v *fleetv1.DocumentVersion, selected map[string]bool) error {
	w, err := s.documents.NewWriter(ctx, document.Draft{Kind: v.GetKind(), Name: v.GetName(), Customer: v.GetCustomer()})
	if err != nil {
		return err
	}

	_, err = w.Edit(ctx, func(old *fleetv1.DocumentVersion) error {
		body := &fleetv1.Acceptance{}
		if old == nil || proto.Unmarshal(old.GetBody(), body) != nil {
			return documents.ErrUnchanged
		}
		body.Machines = slices.DeleteFunc(body.GetMachines(), func(id string) bool { return selected[id] })
		w.Draft = newAcceptanceDraft(old.GetName(), old.GetCustomer(), body)
		return nil
	})
	return err
}

// listCustomerAcceptances lists the acceptances of a leaving customer, so that the offboarding
// deletes them.
func (f *feature) listCustomerAcceptances(ctx context.Context, customer host.Customer) (items []host.Item, _ error) {
	stored, err := f.documents.List(ctx, fleet.AcceptanceDocument)
	for _, v := range stored {
		if v.GetCustomer() != customer.Code {
			continue
		}
		var body fleetv1.Acceptance
		_ = proto.Unmarshal(v.GetBody(), &body) // an unreadable acceptance is deleted too
		shown := &customerv1.OffboardingItem{Kind: fleet.AcceptanceDocument, Name: body.GetCve(), Id: v.GetName()}
		items = append(items, host.Item{Shown: shown, End: f.documents.Deleting(v)})
	}
	return items, err
}

// listTechnicianAcceptances lists the acceptances that a leaving technician has signed. They stay
// in force, and so continue to hide findings.
func (f *feature) listTechnicianAcceptances(ctx context.Context, technician string) (items []host.Item, _ error) {
	stored, err := f.documents.List(ctx, fleet.AcceptanceDocument)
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
