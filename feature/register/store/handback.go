package store

import (
	"context"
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
func HandBack(ctx context.Context, h *host.Host, batches []*warrenv1.StoredRows, secrets [][]byte) (*registerv1.HandBackResponse, error) {
	var client rpc.HTTPClient = h.Controllers
	if leader := h.Machine.View.Now().Leader; !leader.IsZero() {
		client = &http.Client{Transport: h.Controllers.To(leader)}
	}

	all := &registerv1.HandBackResponse{}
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
			return all, err
		}
		proto.Merge(all, answer)
	}
	return all, nil
}

// FollowsSignedRestore reports whether an epoch that began at a time belongs to the last restore
// that an admin has signed, whose time is Machine.Restored. Only such an epoch may discard anything.
func FollowsSignedRestore(began time.Time, signed int64) bool {
	return signed != 0 && began.Unix() >= time.UnixMilli(signed).Unix()
}

// handBack is one call of HandBack on a controller.
type handBack struct {
	host      *host.Host
	log       *trust.Log
	documents document.Set
	sender    trust.Technician
	answer    *registerv1.HandBackResponse
}

func (s copyService) HandBack(ctx context.Context, req *registerv1.HandBackRequest) (*registerv1.HandBackResponse, error) {
	if s.host.Restore.HoldsChanges() { // the sender may have been revoked since the backup
		return nil, fault.New(fault.Unavailable, "the controller is still asking its members").Try("again in a moment")
	}

	state := s.host.Controller.State().Snapshot()
	member, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	call := handBack{host: s.host, log: s.host.Machine.Trust(), documents: state.Documents(), answer: &registerv1.HandBackResponse{}}
	call.sender, _ = call.log.TechnicianOfNode(member)
	if !isActive(call.sender) {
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

	if wasRestored := state.Documents().Epoch() != 0; !wasRestored || len(secrets)+len(batches) == 0 {
		return call.answer, nil
	}
	return call.answer, s.host.Restore.TakeBack(ctx, secrets, batches)
}

func isActive(t trust.Technician) bool { return t.Name != "" && !t.Revoked && !t.Ended(time.Now()) }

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
		c.answer.RemovedSecrets = append(c.answer.RemovedSecrets, v.Name)
		return false
	}

	author, _ := c.log.Technician(v.Signer())
	belongsToOther := len(held) > 0 && !held[0].Deleted && held[0].Author != author.Name
	mayWrite := sees(author) && !belongsToOther && documents.CheckMayWrite(view, author, v.Kind, v.Customer) == nil
	return c.sender.Admin || isActive(author) && (author.Admin || mayWrite)
}

func (c handBack) takesBatch(batch *warrenv1.StoredRows) bool {
	header, key := rows.Claimed(batch.GetRows()) // the state verifies it
	customer := header.GetCustomer()
	rights := c.host.Machine.View.RegisterRights(c.sender)
	if !rights.Read.Has(customer) || c.noteIfFormer(customer) {
		return false
	}
	author, _ := c.log.Technician(key)
	return rights.Write.Has(customer) || isActive(author) && c.host.Machine.View.RegisterRights(author).Write.Has(customer)
}

// noteIfFormer reports whether a customer was offboarded, and if so tells the sender.
func (c handBack) noteIfFormer(customer string) bool {
	var profile customerv1.Profile
	versions := c.documents.History(document.Customer, customer)
	if len(versions) == 0 || proto.Unmarshal(versions[0].Body, &profile) != nil || profile.GetOffboarding()+profile.GetOffboarded() == 0 {
		return false
	}
	if !slices.Contains(c.answer.GetFormerCustomers(), customer) {
		c.answer.FormerCustomers = append(c.answer.FormerCustomers, customer)
	}
	return true
}
