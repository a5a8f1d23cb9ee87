package update

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	jobv1 "warren/api/warren/job/v1"
)

// formatMSI is the format of the installer for Windows. It is used to install new machines, but not
// for updates.
const formatMSI = "msi"

// programTarget is the Target of the extra programs that the small build fetches on a gateway or
// poller. They are published together with the small package, since the controllers may have
// another version or architecture.
const programTarget = "program"

// InspectInstaller is like Inspect, but also accepts an MSI and the extra programs of the small
// build. For such a program it returns only Sum and Size.
func InspectInstaller(name string) (Package, error) {
	switch {
	case filepath.Ext(name) == ".msi":
		return inspectMSI(name)
	case IsProgram(name):
		return InspectProgram(name)
	}
	return Inspect(name)
}

// inspectMSI describes an MSI. It takes the version from the file's name.
func inspectMSI(name string) (Package, error) {
	f, err := os.Open(name)
	if err != nil {
		return Package{}, err
	}
	defer f.Close()

	parts := regexp.MustCompile(`^warren(?:-device)?_(.+)_windows_amd64\.msi$`).FindStringSubmatch(filepath.Base(name))
	if parts == nil {
		return Package{}, errors.New("an MSI has to keep its name, warren_VERSION_windows_amd64.msi")
	}

	p := Package{Version: parts[1], Arch: "amd64", Format: formatMSI, Size: fileSize(name)}
	if !isCompoundFile(f, p.Size) {
		return Package{}, errors.New("it is not an MSI, or it is cut short")
	}
	p.Sum, err = hashFile(name)
	return p, err
}

// isCompoundFile reports whether r begins with a compound file header ([MS-CFB], section 2.2) that
// agrees with the file's size. In warren's MSI the directory follows the content, so a truncated
// file lacks the directory.
func isCompoundFile(r io.Reader, size int64) bool {
	header := make([]byte, 512)
	if _, err := io.ReadFull(r, header); err != nil || !bytes.HasPrefix(header, []byte("\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1")) {
		return false
	}

	sectorSize := int64(1) << min(header[30], 12)
	directorySector := int64(binary.LittleEndian.Uint32(header[48:]))
	return size%sectorSize == 0 && (directorySector+2)*sectorSize <= size
}

// Publishable reports whether p can be used to install new machines.
func (p Package) Publishable() bool {
	return p.Target() == programTarget || slices.Contains(installTargets(), p.Target())
}

// Target names the machines that the package is for, such as "amd64.deb".
func (p Package) Target() string {
	if p.Format == "" {
		return programTarget
	}
	return p.Arch + "." + p.Format
}

const windowsTarget = "amd64." + formatMSI

// installTargets returns the targets that install lines support.
func installTargets() []string {
	return []string{"amd64.deb", "arm64.deb", "amd64.rpm", "arm64.rpm", windowsTarget}
}

// Publication returns the list of packages that an admin publishes for install lines. All packages
// must have the same version.
func Publication(packages []Package) (*jobv1.Publication, error) {
	out := &jobv1.Publication{}
	for _, p := range packages {
		out.Version = cmp.Or(out.GetVersion(), p.Version)
		if p.Version != "" && p.Version != out.GetVersion() {
			return nil, fmt.Errorf("the packages are of two versions, %s and %s", out.GetVersion(), p.Version)
		}
		out.Packages = append(out.Packages, &jobv1.PublishedPackage{Target: p.Target(), Sha256: p.Sum, Size: p.Size})
	}

	if out.GetVersion() == "" {
		return nil, errors.New("none of the files is a package that install lines use")
	}
	return out, CheckPublication(out)
}

// CheckPublication refuses values that are not safe in a file name or a command. It allows targets
// that this version of warren does not know, since install lines skip them.
func CheckPublication(publication *jobv1.Publication) error {
	if !validVersion(publication.GetVersion()) || len(publication.GetPackages()) == 0 {
		return errors.New("it takes a version and at least one package")
	}

	seen := map[string]bool{}
	for _, p := range publication.GetPackages() {
		if !validSum(p.GetSha256()) || p.GetSize() <= 0 || p.GetSize() > maxPackageSize {
			return fmt.Errorf("a package needs a SHA-256, and a size of at most %d MiB", maxPackageSize>>20)
		}
		if seen[p.GetTarget()] && p.GetTarget() != programTarget {
			return fmt.Errorf("there are two packages for %.20q", p.GetTarget())
		}
		seen[p.GetTarget()] = true
	}
	return nil
}
