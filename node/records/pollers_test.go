package records_test

import (
	"crypto/sha256"
	"testing"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
	"warren/node/records"
)

// A private machine can join as a gateway, but never polls. So it may move to another customer
// than that of a source, while the managed gateway beside it may not.
func TestOnlyAMachineThatPollsIsKeptAtItsSourcesCustomer(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	ctx := caller.As(t.Context(), 0)
	managed := w.MemberAt("gw", "gateway", "Paris")
	private := w.Device("own", "own", func(r *warrenv1.DeviceRecord) {
		r.Roles = []string{"gateway"}
		r.Site = "Paris"
		r.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD
	})

	policy := []byte(`{"customers": {"acme": {}, "zebra": {}}}`)
	_, revision := w.Log().Policy()
	hash := sha256.Sum256(policy)
	entry := w.Sign(&warrenv1.PolicyRecord{Hash: hash[:], Revision: revision + 1})
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: []*warrenv1.Statement{entry}, Policy: policy})
	w.WithDocuments(document.Source, "web")

	moveToZebra := func(device string) error {
		edit := &warrenv1.RecordEdit{Devices: []string{device}, Customer: new("zebra")}
		return records.KeepsPollers(w.Machines(ctx), ctx, edit)
	}
	for how, source := range map[string]*agentlessv1.Source{
		"by site": {Name: "web", Customer: "acme", Site: "Paris"},
		"by name": {Name: "web", Customer: "acme", Pollers: []string{private.ID.String(), managed.ID.String()}},
	} {
		body, err := proto.Marshal(source)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Host.Documents.Write(ctx, document.Draft{Kind: document.Source, Name: "web", Body: body}, nil); err != nil {
			t.Fatal(err)
		}
		if err := moveToZebra(managed.ID.String()); fault.KindOf(err) != fault.Conflict {
			t.Errorf("pollers %s: moving the managed gateway gives %v, want a conflict", how, err)
		}
		if err := moveToZebra(private.ID.String()); err != nil {
			t.Errorf("pollers %s: the private gateway cannot move: %v", how, err)
		}
	}
}
