package winfs

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// NameError says why a name is invalid on Windows. Its text has no colon or quote, because SFTP
// clients cut messages there.
type NameError string

func (e NameError) Error() string { return string(e) }

// CheckName returns a NameError for a file name that Windows refuses, or interprets as something
// else. See Microsoft's "Naming Files, Paths, and Namespaces".
func CheckName(name string) error {
	switch {
	case !utf8.ValidString(name):
		return NameError("Windows needs a name in UTF-8; rename it")
	case strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || strings.ContainsRune(`<>:"/\|?*`, r) }):
		return NameError(`Windows allows no colon, quote, control character or any of \ < > | ? * in a name; rename it`)
	case name == "" || strings.TrimRight(name, ". ") != name:
		return NameError("Windows allows no dot or blank at the end of a name; rename it")
	case isDevice(name):
		return NameError("Windows keeps this name for a device; rename it")
	}
	return nil
}

// isDevice reports whether name is reserved for a device, even with an extension, as on Windows 10.
func isDevice(name string) bool {
	stem, _, _ := strings.Cut(strings.ToUpper(name), ".")
	stem = strings.TrimRight(stem, " ")
	if strings.HasPrefix(stem, "COM") || strings.HasPrefix(stem, "LPT") {
		return utf8.RuneCountInString(stem) == 4 && strings.ContainsAny(stem[3:], "123456789¹²³")
	}
	return slices.Contains([]string{"CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"}, stem)
}

// HasDrive reports whether a path with slashes is C: or begins with C:/.
func HasDrive(path string) bool {
	if len(path) < 2 || path[1] != ':' {
		return false
	}

	lower := path[0] | 0x20
	isLetter := 'a' <= lower && lower <= 'z'
	return isLetter && (len(path) == 2 || path[2] == '/')
}

// Path converts a path with slashes to the form that Windows understands. SFTP's /C:/x becomes
// C:/x, and C: becomes the root of that drive. Path refuses the device namespaces //./ and //?/.
func Path(path string) (string, error) {
	if rest, rooted := strings.CutPrefix(path, "/"); rooted && HasDrive(rest) {
		path = rest
	}
	if len(path) == 2 && HasDrive(path) {
		path += "/"
	}

	if slices.ContainsFunc([]string{"//./", "//?/", "/??/"}, func(p string) bool { return strings.HasPrefix(path, p) }) {
		return "", NameError("is the path of a device; begin with a drive letter")
	}
	return path, nil
}
