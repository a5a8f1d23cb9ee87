package sources

import (
	"context"

	"google.golang.org/protobuf/proto"

	"warren/consensus/trust"
	"warren/node/fault"
)

// FollowRename signs the sources of a renamed site again, with the site's new name. label is the
// site's former label. Until then the sources have lost the site's gateways, so the work goes on
// even if the caller has gone.
func (s *Sources) FollowRename(ctx context.Context, label, name string) error {
	ctx = context.WithoutCancel(ctx)
	all, err := s.List(ctx, "")
	for _, l := range all {
		if err != nil {
			break
		}
		if trust.SiteLabel(l.Signed.GetSite()) != label || l.Signed.GetSite() == name {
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
