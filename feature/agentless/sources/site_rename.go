package sources

import (
	"context"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/node/records"
)

// sourcesOfRenamedSite lists the sources that still have the old name of a renamed site. Each comes
// with a function that signs the source again with the new name. Until that has run, the site's
// gateways do not poll the source.
func (s *Sources) sourcesOfRenamedSite(ctx context.Context, rename records.Rename) (dependents []records.Dependent, _ error) {
	if !rename.IsSite {
		return nil, nil
	}

	versions, err := s.documents.List(ctx, document.Source)
	for _, v := range versions {
		source := &agentlessv1.Source{}
		hasOldSite := proto.Unmarshal(v.GetBody(), source) == nil && trust.SiteLabel(source.GetSite()) == trust.SiteLabel(rename.Old[0])
		if !hasOldSite || source.GetSite() == rename.New {
			continue
		}

		source.Site = rename.New
		dependents = append(dependents, records.Dependent{What: records.Describe("source", v.GetName()), Follow: func(ctx context.Context) error {
			_, err := s.writeSource(ctx, source, v.GetRevision(), false)
			return err
		}})
	}
	return dependents, err
}
