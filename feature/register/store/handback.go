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

// Restored controllers lack the secrets and rows that are newer than their backup, so technicians'
// machines hand those back. Nobody can show that the lost controllers had accepted a version. So one
// is taken only if its signer, or the technician who hands it back, could write it now.

// HandBack sends lost batches and secrets to the leader, in as many calls as their size needs.
// It returns those of their customers whose offboarding an admin has signed.
func HandBack(ctx context.Context, h *host.Host, batches []*warrenv1.StoredRows, secrets [][]byte) (formerCustomers []string, _ error) {
	var client rpc.HTTPClient = h.Controllers
	if leader := h.Machine.View.Now().Leader; !leader.IsZero() {
		client = &http.Client{Transport: h.Controllers.To(leader)}
	}

	for len(batches)+len(secrets) > 0 {
		request := &registerv1.HandBackRequest{}
		size := 0
		for ; len(batches) > 0 && size < pageSize; batches = batches[1:] {
			request.Batches = append(request.Batches, batches[0])
			size += proto.Size(batches[0])
		}
		for ; len(secrets) > 0 && size < pageSize; secrets = secrets[1:] {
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

// handBack is one call of HandBack on a controller.
type handBack struct {
	host      *host.Host
	log       *trust.Log
	documents document.Set
	sender    trust.Technician
	// former has the profiles of the offboarded customers that the request has named, by code.
	former map[string]*warrenv1.StoredDocument
}

func (s copyService) HandBack(ctx context.Context, req *registerv1.HandBackRequest) (*registerv1.HandBackResponse, error) {
	if s.host.Restore.HoldsChanges() { // the sender may have been revoked since the backup
		return nil, fault.New(fault.Unavailable, "the controller is still asking its members").Try("again in a moment")
	}

	state := s.host.Controller.State().Snapshot()
	member, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	call := handBack{host: s.host, log: s.host.Machine.Trust(), documents: state.Documents(), former: map[string]*warrenv1.StoredDocument{}}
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
		// The replica's log, not this machine's, has to know the author.
		if v, err := document.Open(&stored, state.Log()); err == nil && v.Kind == document.Secret && call.takesSecret(v) {
			secrets = append(secrets, v)
		}
	}
	batches := slices.DeleteFunc(req.GetBatches(), func(batch *warrenv1.StoredRows) bool { return !call.takesBatch(batch) })

	answer := &registerv1.HandBackResponse{FormerCustomers: slices.Collect(maps.Values(call.former))}
	if wasRestored := state.Documents().Epoch() != 0; !wasRestored || len(secrets)+len(batches) == 0 {
		return answer, nil
	}
	return answer, s.host.Restore.TakeBack(ctx, secrets, batches)
}

// SeesSecretsOf reports whether controllers give a person with this visibility the secrets of a
// customer. The provider's secrets are only for people who see everything.
func SeesSecretsOf(v policy.Visibility, customer string) bool {
	return v.All || customer != "" && v.Customer(customer)
}

func (c handBack) takesSecret(v *document.Version) bool {
	view := c.host.Machine.View
	sees := func(t trust.Technician) bool { return SeesSecretsOf(view.Visible(t.Node, t.Name), v.Customer) }
	if !sees(c.sender) || !v.Deleted && c.noteIfFormer(v.Customer) {
		return false
	}

	held := c.documents.History(v.Kind, v.Name)
	nameWasReused := len(held) > 0 && held[0].Seen > v.Seen && held[0].Customer != v.Customer
	if nameWasReused || len(held) == 0 && c.host.Restore.BackupHad(v) {
		return false
	}

	author, _ := c.log.Technician(v.Signer())
	belongsToOther := len(held) > 0 && !held[0].Deleted && held[0].Author != author.Name
	mayWrite := sees(author) && !belongsToOther && documents.CheckMayWrite(view, author, v.Kind, v.Customer) == nil
	return c.sender.Admin || author.Active(time.Now()) && (author.Admin || mayWrite)
}

func (c handBack) takesBatch(batch *warrenv1.StoredRows) bool {
	header, key := rows.Claimed(batch.GetRows()) // the state verifies it
	customer := header.GetCustomer()
	rights := c.host.Machine.View.RegisterRights(c.sender)
	if !rights.Read.Has(customer) || c.noteIfFormer(customer) {
		return false
	}
	author, _ := c.log.Technician(key)
	return rights.Write.Has(customer) || author.Active(time.Now()) && c.host.Machine.View.RegisterRights(author).Write.Has(customer)
}

// noteIfFormer reports whether a customer was offboarded, and if so tells the sender.
func (c handBack) noteIfFormer(customer string) bool {
	versions := c.documents.History(document.Customer, customer)
	if len(versions) == 0 || !isOffboarding(versions[0]) {
		return false
	}
	c.former[customer] = versions[0].Public()
	return true
}
