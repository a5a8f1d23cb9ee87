package update

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	jobv1 "warren/api/warren/job/v1"
)

// Name is the name of the action. Its argument is the version. Each of its options describes a
// package: the key is like "amd64.deb", and the value is "SHA256:SIZE".
//
// The zip for Windows has the key "windowsamd64.tar", and a small package has a key like
// "smallamd64.deb". They pose as other architectures, because a member skips a package for another
// architecture, but fails a job with a format that it does not know. Members at commit 069cf475
// need these spellings.
const Name = "warren.update"

// DowngradeOption is the option that, set to "true", allows an older version to be installed.
const DowngradeOption = "downgrade"

// These prefixes precede the architecture in an option's key; see Name.
const (
	windowsPrefix = "windows"
	smallPrefix   = "small"
)

// request is the parsed form of the action.
type request struct {
	version   string
	packages  []Package
	downgrade bool
}

// Request returns the action that installs packages, which must not be empty.
func Request(packages []Package, downgrade bool) (*jobv1.Action, error) {
	a := &jobv1.Action{Name: Name, Args: []string{packages[0].Version}, Options: map[string]string{}}
	for _, p := range packages {
		key := p.Arch + "." + p.Format
		value := fmt.Sprint(p.Sum, ":", p.Size)
		if p.Format == formatZip {
			key = windowsPrefix + p.Arch + "." + formatTar
		}
		if p.Small {
			key = smallPrefix + key
		}

		switch other, isDuplicate := a.GetOptions()[key]; {
		case p.Version != packages[0].Version:
			return nil, fmt.Errorf("the packages are of two versions, %s and %s", packages[0].Version, p.Version)
		case isDuplicate && other != value:
			return nil, fmt.Errorf("there are two different %s packages for %s", p.Format, p.Arch)
		}
		a.Options[key] = value
	}

	if downgrade {
		a.Options[DowngradeOption] = "true"
	}
	return a, nil
}

func parseRequest(a *jobv1.Action) (r request, err error) {
	if len(a.GetArgs()) != 1 || !validVersion(a.GetArgs()[0]) {
		return r, errors.New(Name + " takes one version; warren update creates such a job")
	}
	r.version = a.GetArgs()[0]

	for _, key := range slices.Sorted(maps.Keys(a.GetOptions())) {
		value := a.GetOptions()[key]
		if key == DowngradeOption && value == "true" {
			r.downgrade = true
			continue
		}

		p := Package{Version: r.version}
		size := ""
		p.Arch, p.Format, _ = strings.Cut(key, ".")
		p.Sum, size, _ = strings.Cut(value, ":")
		p.Size, err = strconv.ParseInt(size, 10, 64)
		hasBadSize := err != nil || p.Size <= 0 || p.Size > maxPackageSize
		if hasBadSize || !validSum(p.Sum) || !validArch(p.Arch) || !slices.Contains([]string{formatDeb, formatRPM, formatTar}, p.Format) {
			return r, fmt.Errorf("the option %.40q of %s is not a package; warren update creates such a job", key, Name)
		}

		if arch, forWindows := strings.CutPrefix(p.Arch, windowsPrefix); forWindows {
			p.Arch = arch
			p.Format = formatZip
		}
		p.Arch, p.Small = strings.CutPrefix(p.Arch, smallPrefix)
		r.packages = append(r.packages, p)
	}

	if len(r.packages) == 0 {
		return r, errors.New(Name + " needs a package; warren update creates such a job")
	}
	return r, nil
}

// findPackage returns the package of that architecture, format and size, and reports whether there
// is one. An empty format matches any package for Linux.
func (r request) findPackage(arch, format string, small bool) (Package, bool) {
	i := slices.IndexFunc(r.packages, func(p Package) bool {
		formatMatches := p.Format == format || format == "" && p.Format != formatZip
		return p.Arch == arch && p.Small == small && formatMatches
	})
	if i < 0 {
		return Package{}, false
	}
	return r.packages[i], true
}
