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

// Name is the action's name. Its argument is the version, and each option a package:
// "amd64.deb" is "SHA256:SIZE".
//
// The zip for Windows is "windowsamd64.tar". A member fails a job that has a format which it
// does not know, but passes over a package for another architecture. For the same reason a small
// package is "smallamd64.deb". 069cf475 asks for these spellings.
const Name = "warren.update"

// DowngradeOption is "true" where an older version is meant.
const DowngradeOption = "downgrade"

const (
	windowsPrefix = "windows"
	smallPrefix   = "small"
)

type request struct {
	version   string
	packages  []Package
	downgrade bool
}

// Request is the action that installs these packages, of which there is at least one.
func Request(packages []Package, downgrade bool) (*jobv1.Action, error) {
	a := &jobv1.Action{Name: Name, Args: []string{packages[0].Version}, Options: map[string]string{}}
	for _, p := range packages {
		key := p.Arch + "." + p.Format
		value := fmt.Sprint(p.Sum, ":", p.Size)
		if p.Format == zipped {
			key = windowsPrefix + p.Arch + "." + tarball
		}
		if p.Small {
			key = smallPrefix + key
		}
		switch other, twice := a.GetOptions()[key]; {
		case p.Version != packages[0].Version:
			return nil, fmt.Errorf("the packages are of two versions, %s and %s", packages[0].Version, p.Version)
		case twice && other != value:
			return nil, fmt.Errorf("there are two different %s packages for %s", p.Format, p.Arch)
		}
		a.Options[key] = value
	}
	if downgrade {
		a.Options[DowngradeOption] = "true"
	}
	return a, nil
}

func parse(a *jobv1.Action) (r request, err error) {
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
		hasBadSize := err != nil || p.Size <= 0 || p.Size > maxPackage
		if hasBadSize || !validSum(p.Sum) || !validArch(p.Arch) || !slices.Contains([]string{deb, rpm, tarball}, p.Format) {
			return r, fmt.Errorf("the option %.40q of %s is not a package; warren update creates such a job", key, Name)
		}
		if arch, forWindows := strings.CutPrefix(p.Arch, windowsPrefix); forWindows {
			p.Arch = arch
			p.Format = zipped
		}
		p.Arch, p.Small = strings.CutPrefix(p.Arch, smallPrefix)
		r.packages = append(r.packages, p)
	}
	if len(r.packages) == 0 {
		return r, errors.New(Name + " needs a package; warren update creates such a job")
	}
	return r, nil
}

// choose returns a package of that format, or any for Linux if it is empty.
func (r request) choose(arch, format string, small bool) (Package, bool) {
	i := slices.IndexFunc(r.packages, func(p Package) bool {
		formatMatches := p.Format == format || format == "" && p.Format != zipped
		return p.Arch == arch && p.Small == small && formatMatches
	})
	if i < 0 {
		return Package{}, false
	}
	return r.packages[i], true
}
