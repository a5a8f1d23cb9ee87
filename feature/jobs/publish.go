package jobs

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/fleet/update"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/landing"
)

const publishHint = "warren update --publish -- FILES, as an admin"

// Publish implements ReleaseService.
func (s releaseService) Publish(ctx context.Context, req *jobv1.PublishPackagesRequest) (*jobv1.PublishPackagesResponse, error) {
	body, err := proto.Marshal(req.GetPublication())
	if err != nil {
		return nil, err
	}
	writer, err := s.jobs.documents.NewWriter(ctx, document.Draft{Kind: document.Packages, Body: body})
	if err != nil {
		return nil, err
	}
	if err := update.CheckPublication(req.GetPublication()); err != nil {
		return nil, fault.New(fault.Invalid, "this cannot be published: %w", err).Try(publishHint)
	}

	writer.DryRun = req.GetDryRun()
	if _, err := writer.Write(ctx); err != nil {
		return nil, err
	}
	return &jobv1.PublishPackagesResponse{}, nil
}

// Unpublish implements ReleaseService.
func (s releaseService) Unpublish(ctx context.Context, req *jobv1.UnpublishPackagesRequest) (*jobv1.UnpublishPackagesResponse, error) {
	writer, err := s.jobs.documents.NewWriter(ctx, document.Draft{Kind: document.Packages, Deleted: true})
	if err != nil {
		return nil, err
	}

	writer.DryRun = req.GetDryRun()
	_, err = writer.Write(ctx)
	if fault.KindOf(err) == fault.NotFound {
		return nil, fault.New(fault.NotFound, "no packages are published").Try(publishHint)
	}
	return &jobv1.UnpublishPackagesResponse{}, err
}

// InstallLines implements ReleaseService.
func (s releaseService) InstallLines(ctx context.Context, req *jobv1.InstallLinesRequest) (*jobv1.InstallLinesResponse, error) {
	if _, err := s.jobs.caller.Who(ctx); err != nil {
		return nil, err
	}

	link, err := enrol.ParseLink(req.GetLink())
	if err != nil {
		return nil, err
	}
	if link.Mesh != s.jobs.machine.Mesh {
		return nil, fault.New(fault.Invalid, "the link is for another mesh").Try("warren invite")
	}

	publication, err := s.verifiedPublication(ctx)
	if err != nil {
		return nil, err
	}
	out := &jobv1.InstallLinesResponse{Version: publication.GetVersion()}
	if out.GetVersion() == "" {
		return out, nil
	}

	var urls []string
	for _, c := range link.Controllers {
		urls = append(urls, "https://"+c.Address+landing.DownloadPath)
	}
	out.Linux, out.Windows, err = update.InstallLines(publication, urls, link.String(""))
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("a new link, or %s", publishHint)
	}
	return out, nil
}

// verifiedPublication returns the list of published packages, which is empty if nothing is
// published. It fails unless the list's signer is still an admin.
func (s releaseService) verifiedPublication(ctx context.Context) (*jobv1.Publication, error) {
	publication := &jobv1.Publication{}
	stored, err := s.jobs.documents.Read(ctx, document.Packages, new(string))
	version := stored.InForce()
	if err != nil || version == nil {
		return publication, err
	}

	// Without this check, somebody with a stolen key and a controller could choose the software
	// that new machines run, even after the key was revoked.
	author, _ := s.jobs.machine.Trust().TechnicianByName(version.GetAuthor())
	if version.GetAuthorRevoked() || !author.Admin || !policy.Admits(s.jobs.machine.Trust(), author, time.Now()) {
		return nil, fault.New(fault.Conflict, "the packages were published by %s, who is no longer an admin", version.GetAuthor()).Try(publishHint)
	}
	if err := proto.Unmarshal(version.GetBody(), publication); err != nil {
		return nil, fault.New(fault.Conflict, "the list of published packages is unreadable: %w", err).Try(publishHint)
	}
	return publication, nil
}

// publishedIn returns the publication that a controller with these documents serves, or nil.
func publishedIn(documents document.Set) *jobv1.Publication {
	history := documents.History(document.Packages, "")
	if len(history) == 0 || !history[0].InForce(time.Now()) {
		return nil
	}
	publication := &jobv1.Publication{}
	if proto.Unmarshal(history[0].Body, publication) != nil || update.CheckPublication(publication) != nil {
		return nil
	}
	return publication
}

// openPublished implements host.Feature.Download.
func (js *Jobs) openPublished(sum string) (fs.File, error) {
	if js.packages == nil {
		return nil, update.ErrNotPublished
	}

	file, err := js.packages.OpenPublished(sum)
	if errors.Is(err, fs.ErrNotExist) {
		select {
		case js.packageMissed <- struct{}{}:
		default:
		}
	}
	return file, err
}

// copyPublishedPackages fetches from other controllers the published packages that this controller
// lacks. It checks every minute, and whenever a download asks for a missing package.
func (js *Jobs) copyPublishedPackages(ctx context.Context) error {
	wasFailing := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-js.packageMissed:
		case <-time.After(time.Minute):
		}

		err := js.packages.CopyPublished(ctx, packageService{js})
		if err != nil && !wasFailing && ctx.Err() == nil {
			js.machine.Log.Warn("published packages were not copied", "err", err)
		}
		wasFailing = err != nil
	}
}
