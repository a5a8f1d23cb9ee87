package store

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/host"
)

// Controllers that were restored from a backup lack the secrets and rows that are newer than the
// backup. Technicians' machines still have those versions, and hand them back. Nobody can prove
// that the controllers had accepted a version before the restore. A controller therefore accepts a
// version only if its signer, or the technician who hands it back, would be allowed to write it
// now.

// HandBack sends lost batches and secrets to the leader, in as many calls as their size needs. Some
// of them may belong to customers whose offboarding an admin has signed. HandBack returns the codes
// of those customers.
func HandBack(ctx context.Context, h *host.Host, batches []*warrenv1.StoredRows, secrets [][]byte) (formerCustomers []string, _ error) {
	var client rpc.HTTPClient = h.Controllers
	if leader := h.Machine.View.Now().Leader; !leader.IsZero() {
		client = &http.Client{Transport: h.Controllers.To(leader)}
	}

	for len(batches)+len(secrets) > 0 {
		request := &registerv1.HandBackRequest{}
		size := 0
		for ; len(batches) > 0 && size < pageBytes; batches = batches[1:] {
			request.Batches = append(request.Batches, batches[0])
			size += proto.Size(batches[0])
		}
		for ; len(secrets) > 0 && size < pageBytes; secrets = secrets[1:] {
			request.Secrets = append(request.Secrets, secrets[0])
			size += len(secrets[0])
		}

		answer, err := controller.Client(client, registerv1connect.NewCopyServiceClient).HandBack(ctx, request)
		if err != nil {
			return formerCustomers, err
		}

		for _, stored := range answer.GetFormerCustomers() {
			if profile, err := document.Open(stored, h.Machine.Trust()); err == nil && isOffboarding(profile) {
				formerCustomers = append(formerCustomers, profile.Name)
			}
		}
	}
	return formerCustomers, nil
}

// isOffboarding reports whether v is the profile of a customer whose offboarding has begun.
func isOffboarding(v *document.Version) bool {
	var profile customerv1.Profile
	return v.Kind == document.Customer && proto.Unmarshal(v.Body, &profile) == nil && profile.GetOffboarding()+profile.GetOffboarded() != 0
}

// handBackCall decides, on a controller, which secrets and batches of one HandBack request are
// accepted.
type handBackCall struct {
	host      *host.Host
	log       *trust.Log
	documents document.Set
	sender    trust.Technician
	// formerCustomers maps the code of each offboarded customer in the request to the customer's
	// signed profile.
	formerCustomers map[string]*warrenv1.StoredDocument
}

// HandBack implements CopyService. It restores the lost secrets and batches that may be handed
// back, and silently skips the others.
func (s copyService) HandBack(ctx context.Context, req *registerv1.HandBackRequest) (*registerv1.HandBackResponse, error) {
	if s.host.Restore.HoldsChanges() { // the sender may have been revoked since the backup
		return nil, fault.New(fault.Unavailable, "the controller is still asking its members").Try("again in a moment")
	}

	state := s.host.Controller.State().Snapshot()
	member, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	call := handBackCall{host: s.host, log: s.host.Machine.Trust(), documents: state.Documents(), formerCustomers: map[string]*warrenv1.StoredDocument{}}
	call.sender, _ = call.log.TechnicianOfNode(member)
	if !call.sender.Active(time.Now()) {
		return nil, fault.New(fault.Denied, "no technician works from this machine").Try("again on a technician's machine")
	}

	var secrets []*document.Version
	for _, raw := range req.GetSecrets() {
		var stored warrenv1.StoredDocument
		if proto.Unmarshal(raw, &stored) != nil {
			continue
		}
		// The author is looked up in the replica's trust log, not in this machine's own.
		if v, err := document.Open(&stored, state.Log()); err == nil && v.Kind == document.Secret && call.acceptsSecret(v) {
			secrets = append(secrets, v)
		}
	}
	batches := slices.DeleteFunc(req.GetBatches(), func(batch *warrenv1.StoredRows) bool { return !call.acceptsBatch(batch) })

	answer := &registerv1.HandBackResponse{FormerCustomers: slices.Collect(maps.Values(call.formerCustomers))}
	// Only a restore makes the epoch differ from 0, and without a restore nothing has been lost.
	if wasRestored := state.Documents().Epoch() != 0; !wasRestored || len(secrets)+len(batches) == 0 {
		return answer, nil
	}
	return answer, s.host.Restore.TakeBack(ctx, secrets, batches)
}

// SeesSecretsOf reports whether controllers give a customer's secrets to a person with visibility
// v. The customer "" is the provider, whose secrets are only for people who see everything.
func SeesSecretsOf(v policy.Visibility, customer string) bool {
	return v.All || customer != "" && v.Customer(customer)
}

// acceptsSecret reports whether the sender may hand back the version v of a secret.
func (c handBackCall) acceptsSecret(v *document.Version) bool {
	view := c.host.Machine.View
	seesSecret := func(t trust.Technician) bool { return SeesSecretsOf(view.Visible(t.Node, t.Name), v.Customer) }
	// A secret of an offboarded customer must not come back, but its removal may.
	if !seesSecret(c.sender) || !v.Deleted && c.recordIfOffboarded(v.Customer) {
		return false
	}

	// Seen is the controllers' sequence number at the time of writing, so the higher number is the
	// newer version.
	history := c.documents.History(v.Kind, v.Name)
	nameWasReused := len(history) > 0 && history[0].Seen > v.Seen && history[0].Customer != v.Customer
	// A secret that is older than the backup and yet has no history was removed, not lost.
	if nameWasReused || len(history) == 0 && c.host.Restore.BackupHad(v) {
		return false
	}

	// An admin may hand back any remaining version. Otherwise its author must still have access,
	// and must be an admin or be allowed to write the secret now.
	author, _ := c.log.Technician(v.Signer())
	belongsToOther := len(history) > 0 && !history[0].Deleted && history[0].Author != author.Name
	mayWrite := seesSecret(author) && !belongsToOther && documents.CheckMayWrite(view, author, v.Kind, v.Customer) == nil
	return c.sender.Admin || author.Active(time.Now()) && (author.Admin || mayWrite)
}

// acceptsBatch reports whether the sender may hand back a batch of rows.
func (c handBackCall) acceptsBatch(batch *warrenv1.StoredRows) bool {
	header, authorKey := rows.Claimed(batch.GetRows()) // the Raft state verifies the signature later
	customer := header.GetCustomer()
	rights := c.host.Machine.View.RegisterRights(c.sender)
	if !rights.Read.Has(customer) || c.recordIfOffboarded(customer) {
		return false
	}

	author, _ := c.log.Technician(authorKey)
	return rights.Write.Has(customer) || author.Active(time.Now()) && c.host.Machine.View.RegisterRights(author).Write.Has(customer)
}

// recordIfOffboarded reports whether a customer was offboarded. If so, it records the customer's
// profile for the response.
func (c handBackCall) recordIfOffboarded(customer string) bool {
	versions := c.documents.History(document.Customer, customer)
	if len(versions) == 0 || !isOffboarding(versions[0]) {
		return false
	}
	c.formerCustomers[customer] = versions[0].Public()
	return true
}
