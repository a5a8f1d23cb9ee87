package update

import (
	"regexp"
	"strings"
)

// A program says its version as git describe does, and its packages in a form that
// dpkg and rpm can order:
//
//	v1.2.3           1.2.3
//	v1.2.3-rc1       1.2.3~rc1
//	v1.2.3-5-gabc    1.2.3+5.gabc
//	abc1234          0.0.0+20300131.120000.gabc1234, with the time of the commit

const (
	digits  = "0123456789"
	letters = "abcdefghijklmnopqrstuvwxyz"
)

func only(s, alphabet string) bool { return s != "" && strings.Trim(s, alphabet) == "" }

func validVersion(v string) bool {
	return len(v) <= 64 && only(v, digits+letters+".+~") && only(v[:1], digits)
}

func validArch(arch string) bool { return len(arch) <= 16 && only(arch, digits+letters) }

func validSum(sum string) bool { return len(sum) == 64 && only(sum, digits+"abcdef") }

func withoutRevision(version string) string {
	upstream, _, _ := strings.Cut(version, "-")
	return upstream
}

// PackageForm returns the version of a program's packages. It is empty for a build
// without a tag.
func PackageForm(described string) string {
	m := regexp.MustCompile(`^v?(\d+(?:\.\d+)+)(?:-((?:alpha|beta|rc)[.\d]*))?(?:-(\d+)-g([0-9a-f]+))?(-dirty)?$`).FindStringSubmatch(described)
	if m == nil {
		return ""
	}
	version := m[1]
	beforeDirty := "+"
	if m[2] != "" {
		version += "~" + m[2]
	}
	if m[3] != "" {
		version = version + "+" + m[3] + ".g" + m[4]
		beforeDirty = "."
	}
	if m[5] != "" {
		version += beforeDirty + "dirty"
	}
	return version
}

// Same reports whether a binary's own version, described, matches a package's version.
func Same(described, version string) bool {
	if form := PackageForm(described); form != "" {
		return form == version
	}
	return described != "" && strings.HasPrefix(version, "0.0.0+") && strings.HasSuffix(version, ".g"+strings.Replace(described, "-", ".", 1))
}
