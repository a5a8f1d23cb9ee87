package update

import (
	"regexp"
	"strings"
)

// A program reports its version in the form of "git describe" (left). Its packages use a form that
// dpkg and rpm can order (right):
//
//	v1.2.3           1.2.3
//	v1.2.3-rc1       1.2.3~rc1
//	v1.2.3-5-gabc    1.2.3+5.gabc
//	abc1234          0.0.0+20300131.120000.gabc1234, with the time of the commit

const (
	digits  = "0123456789"
	letters = "abcdefghijklmnopqrstuvwxyz"
)

// consistsOf reports whether s is not empty, and has only characters of alphabet.
func consistsOf(s, alphabet string) bool { return s != "" && strings.Trim(s, alphabet) == "" }

func validVersion(v string) bool {
	return len(v) <= 64 && consistsOf(v, digits+letters+".+~") && consistsOf(v[:1], digits)
}

func validArch(arch string) bool { return len(arch) <= 16 && consistsOf(arch, digits+letters) }

func validSum(sum string) bool { return len(sum) == 64 && consistsOf(sum, digits+"abcdef") }

func withoutRevision(version string) string {
	upstream, _, _ := strings.Cut(version, "-")
	return upstream
}

// PackageForm converts a program's version from the form of "git describe" to the form of its
// packages. It returns "" for a build without a tag.
func PackageForm(described string) string {
	m := regexp.MustCompile(`^v?(\d+(?:\.\d+)+)(?:-((?:alpha|beta|rc)[.\d]*))?(?:-(\d+)-g([0-9a-f]+))?(-dirty)?$`).FindStringSubmatch(described)
	if m == nil {
		return ""
	}

	// The groups are: 1 release, 2 pre-release, 3 commits since the tag, 4 commit hash, 5 "-dirty".
	version := m[1]
	dirtySeparator := "+"
	if m[2] != "" {
		version += "~" + m[2]
	}
	if m[3] != "" {
		version = version + "+" + m[3] + ".g" + m[4]
		dirtySeparator = "."
	}
	if m[5] != "" {
		version += dirtySeparator + "dirty"
	}
	return version
}

// SameVersion reports whether a program's version, in the form of "git describe", matches a
// package's version.
func SameVersion(described, version string) bool {
	if form := PackageForm(described); form != "" {
		return form == version
	}
	// A build without a tag is described by its commit hash, perhaps followed by "-dirty". Its
	// package's version ends with the same.
	return described != "" && strings.HasPrefix(version, "0.0.0+") && strings.HasSuffix(version, ".g"+strings.Replace(described, "-", ".", 1))
}
