package client

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/update"
	"warren/node/fault"
)

// UpdateAction is the name of the action that updates warren.
const UpdateAction = update.Name

// Release is the packages of one version of warren, as files on this machine.
type Release struct {
	// Action is the job action that installs the packages.
	Action *jobv1.Action
	// Skipped lists the other files that make dist puts beside the packages.
	Skipped []string
	// Size is the total size of the packages, in bytes.
	Size int64

	// files and packages are parallel lists. They include the helper programs, which are separate
	// files because warren's small packages leave them out.
	files    []string
	packages []update.Package
}

// ReadRelease checks the files and hashes them.
func ReadRelease(files []string, downgrade bool) (r Release, err error) {
	const hint = "the deb, rpm, tar.gz and zip files of one version, from make dist"
	for _, name := range files {
		inspect := update.Inspect
		if update.IsProgram(name) {
			inspect = update.InspectProgram
		}

		p, err := inspect(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return r, fault.New(fault.NotFound, "there is no file %s", name).Try(hint)
		case errors.Is(err, update.ErrNoPackage) && isOtherDistFile(name):
			r.Skipped = append(r.Skipped, name)
		case err != nil:
			return r, fault.New(fault.Invalid, "%s: %w", name, err).Try(hint)
		default:
			r.files = append(r.files, name)
			r.packages = append(r.packages, p)
			r.Size += p.Size
		}
	}

	// Helper programs have no package format. They are uploaded, but the action does not list them.
	installable := slices.DeleteFunc(slices.Clone(r.packages), func(p update.Package) bool { return p.Format == "" })
	if len(installable) == 0 {
		return r, fault.New(fault.Invalid, "none of the files is a package that updates use").Try("%s; Windows takes the zip, not the MSI, warren.exe or a zip of your own", hint)
	}
	if r.Action, err = update.Request(installable, downgrade); err != nil {
		return r, fault.New(fault.Invalid, "%w", err).Try(hint)
	}
	return r, nil
}

// isOtherDistFile reports whether name looks like a file that make dist puts beside the packages.
func isOtherDistFile(name string) bool {
	for _, suffix := range []string{"SHA256SUMS", ".json", ".msi", ".zip", ".exe"} {
		if strings.HasSuffix(name, suffix) {
			return true
		}
	}
	return false
}

// Upload sends all packages to the controller with that NodeID. It calls progress with the total
// number of bytes that the controller has so far.
func (r Release) Upload(ctx context.Context, c *Local, controller string, progress func(int64)) error {
	var done int64
	for i, p := range r.packages {
		f, err := os.Open(r.files[i])
		if err != nil {
			return err
		}

		err = update.Upload(ctx, c.Packages, controller, p, f, func(n int64) { progress(done + n) })
		f.Close()
		if err != nil {
			return err
		}
		done += p.Size
	}
	return nil
}
