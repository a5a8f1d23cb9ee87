package sources

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/node/host"
)

// itemsSignedBy lists the SNMP profiles and sources whose newest revision is by a departing
// technician. Ending an item makes the admin sign the same content again. A source's secret
// therefore stays sealed, and a manager's source stays confined to its customer's pollers.
func (s *Sources) itemsSignedBy(ctx context.Context, technician string) (items []host.Item, _ error) {
	for _, kind := range []string{document.Profile, document.Source} {
		versions, err := s.documents.List(ctx, kind)
		if err != nil {
			return nil, err
		}

		for _, v := range versions {
			if v.GetAuthor() != technician {
				continue
			}

			id := fmt.Sprintf("%s.%s.%d", kind, v.GetName(), v.GetRevision())
			// The note "pollers" is a code for which the CLI and the console have their own
			// wording.
			shown := &customerv1.OffboardingItem{Kind: kind, Name: v.GetName(), Id: id, Note: "pollers"}
			var source agentlessv1.Source
			if kind == document.Source && proto.Unmarshal(v.GetBody(), &source) == nil {
				shown.Detail = source.GetKind() + " " + source.GetTarget()
			}

			takeOver := func(ctx context.Context) error { return s.documents.SignAnew(ctx, v) }
			items = append(items, host.Item{Shown: shown, End: takeOver, Signer: v.GetAuthorKey()})
		}
	}

	return items, nil
}
