package client

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/update"
	"warren/node/fault"
)

// ReadInstallers checks and hashes the packages that one-line install commands download, and
// returns them with the list to publish. A small package is warren without its helper programs, and
// is preferred to the full package for the same target. The Release has no Action.
func ReadInstallers(files []string) (Release, *jobv1.Publication, error) {
	const hint = "the deb, rpm and MSI files of one version, from make dist"
	isSmall := func(name string) bool { return strings.HasPrefix(filepath.Base(name), update.SmallName) }
	full := slices.DeleteFunc(slices.Clone(files), isSmall)
	small := slices.DeleteFunc(slices.Clone(files), func(name string) bool { return !isSmall(name) })

	smallVersions := map[string]string{} // by target
	var r Release
	for _, name := range slices.Concat(small, full) {
		p, err := update.InspectInstaller(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return r, nil, fault.New(fault.NotFound, "there is no file %s", name).Try(hint)
		case errors.Is(err, update.ErrNoPackage) && isOtherDistFile(name):
			r.Skipped = append(r.Skipped, name)
		case err != nil:
			return r, nil, fault.New(fault.Invalid, "%s: %w", name, err).Try(hint)
		case !p.Publishable(), slices.Contains(r.packages, p), !isSmall(name) && smallVersions[p.Target()] == p.Version:
			// It is of no use to new machines, a duplicate, or replaced by a small package.
			r.Skipped = append(r.Skipped, name)
		default:
			if isSmall(name) {
				smallVersions[p.Target()] = p.Version
			}
			r.files = append(r.files, name)
			r.packages = append(r.packages, p)
			r.Size += p.Size
		}
	}

	publication, err := update.Publication(r.packages)
	if err != nil {
		return r, nil, fault.New(fault.Invalid, "%w", err).Try(hint)
	}
	return r, publication, nil
}

// Files returns the packages' file names, in the order of their publication.
func (r Release) Files() []string { return r.files }
