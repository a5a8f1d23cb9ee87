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

// signedBy lists the profiles and sources that a technician has saved last. Each is signed again without
// a change, so its secret stays sealed, and a manager's source stays confined to its customer's pollers.
func (s *Sources) signedBy(ctx context.Context, technician string) (items []host.Item, _ error) {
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
