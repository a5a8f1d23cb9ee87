package jobs

import (
	"context"
	"strconv"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/update"
	"warren/node/fault"
)

// maxReleasePackages is the largest number of packages that one version may have.
const maxReleasePackages = 32

// releaseService describes and publishes the packages of a warren release.
type releaseService struct{ jobs *Jobs }

// Describe implements ReleaseService.
func (s releaseService) Describe(ctx context.Context, req *jobv1.DescribeReleaseRequest) (*jobv1.Action, error) {
	const hint = "the deb, rpm, tar.gz and zip files of one version"
	if _, err := s.jobs.caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}
	if n := len(req.GetPackages()); n == 0 || n > maxReleasePackages {
		return nil, fault.New(fault.Invalid, "an update takes 1 to %d packages", maxReleasePackages).Try(hint).Says(fault.TooMany, strconv.Itoa(maxReleasePackages))
	}

	var all []update.Package
	for sum, size := range req.GetPackages() {
		p, err := update.InspectStored(ctx, packageService(s), sum, size)
		if fault.KindOf(err) == fault.Unavailable {
			return nil, err
		} else if err != nil {
			return nil, fault.New(fault.Invalid, "the file of %d bytes: %w", size, err).Try(hint).Says(fault.BadPackage, err.Error())
		}
		all = append(all, p)
	}

	action, err := update.Request(all, false)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try(hint).Says(fault.BadPackage, err.Error())
	}
	return action, nil
}
