package sources

import (
	"context"

	"google.golang.org/protobuf/proto"

	"warren/consensus/trust"
	"warren/node/fault"
)

// FollowRename signs the sources of the site that had a label anew, with its new name. Until
// then they have lost the site's gateways, so it goes on when the caller has gone.
func (s *Sources) FollowRename(ctx context.Context, label, name string) error {
	ctx = context.WithoutCancel(ctx)
	all, err := s.List(ctx, "")
	for _, l := range all {
		if trust.SiteLabel(l.Signed.GetSite()) != label || l.Signed.GetSite() == name || err != nil {
			continue
		}
		moved := proto.CloneOf(l.Signed.Source)
		moved.Site = name
		_, err = s.write(ctx, moved, l.GetRevision(), false)
	}
	if err != nil {
		return fault.New(fault.KindOf(err), "the site was renamed, but not all of its sources: %w", err).Try("warren sources, then warren sources set NAME --site %q", name)
	}
	return nil
}
