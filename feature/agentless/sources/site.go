package sources

import (
	"context"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/node/records"
)

// sourcesAt lists the sources of a renamed site. Until they are signed again they have lost its gateways.
func (s *Sources) sourcesAt(ctx context.Context, r records.Rename) (dependents []records.Dependent, _ error) {
	if !r.IsSite {
		return nil, nil
	}

	versions, err := s.documents.List(ctx, document.Source)
	for _, v := range versions {
		source := &agentlessv1.Source{}
		isThere := proto.Unmarshal(v.GetBody(), source) == nil && trust.SiteLabel(source.GetSite()) == trust.SiteLabel(r.Old[0])
		if !isThere || source.GetSite() == r.New {
			continue
		}

		source.Site = r.New
		dependents = append(dependents, records.Dependent{What: records.Describe("source", v.GetName()), Follow: func(ctx context.Context) error {
			_, err := s.write(ctx, source, v.GetRevision(), false)
			return err
		}})
	}
	return dependents, err
}
