package inventory

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// PasswordQualityFile is pwquality.conf(5). Its settings override those in its ".d" folder.
const PasswordQualityFile = "/etc/security/pwquality.conf"

// passwordStackFile returns the path of PAM's password configuration, or "" if there is none.
// Debian and SUSE use the first path, Red Hat and Arch the second.
func (m machine) passwordStackFile() string {
	for _, name := range []string{"/etc/pam.d/common-password", "/etc/pam.d/system-auth"} {
		if m.hasFile(name) {
			return name
		}
	}
	return ""
}

// PasswordModule returns the module that a "password" line of pam.d(5) names, such as
// "pam_unix.so". It returns "" for any other line.
func PasswordModule(line string) string {
	line, _, _ = strings.Cut(line, "#")
	words := strings.Fields(line)
	for _, word := range words {
		if strings.TrimPrefix(words[0], "-") == "password" && strings.HasSuffix(word, ".so") {
			return path.Base(word)
		}
	}
	return ""
}

// readPasswordRules reads the minimum password length for local accounts, and counts the accounts
// with an empty password. It keeps nothing else from shadow(5).
func (m machine) readPasswordRules(context.Context, readRequest) (reading, error) {
	stackFile := m.passwordStackFile()
	if stackFile == "" {
		return reading{}, unsupportedErrorf("the machine has no PAM rules for passwords")
	}

	// The strictest module decides. A module without the option minlen uses its default.
	rules := &fleetv1.PasswordRules{}
	for line := range strings.Lines(m.readText(stackFile)) {
		line, _, _ = strings.Cut(line, "#")
		minLength := findSetting(strings.Join(strings.Fields(line), "\n"), "minlen", "=")
		switch module := PasswordModule(line); module {
		case "pam_unix.so":
			minLength = cmp.Or(minLength, "6")
		case "pam_pwquality.so":
			minLength = cmp.Or(minLength, m.pwqualityMinLength(), "8")
		case "pam_cracklib.so":
			minLength = cmp.Or(minLength, "9")
		case "pam_passwdqc.so":
			return reading{}, unsupportedErrorf("warren cannot read the rules of %s", module)
		default:
			continue
		}
		rules.MinLength = max(rules.MinLength, uint32(parseNumber(minLength)))
	}
	if rules.MinLength == 0 {
		return reading{}, unsupportedErrorf("%s uses no module that warren knows", stackFile)
	}

	r := newReading(&fleetv1.Inventory{PasswordRules: rules})
	var emptyPasswords uint32
	for _, file := range []string{"/etc/passwd", "/etc/shadow"} {
		err := m.parseFile(file, lineParser(func(line []byte) {
			// The password is the second field. Skip comments, and NIS entries, which begin with +
			// or -.
			if name, rest, _ := strings.Cut(string(line), ":"); strings.HasPrefix(rest, ":") && strings.TrimLeft(name, "+-#") == name {
				emptyPasswords++
			}
		}))
		switch {
		case errors.Is(err, fs.ErrPermission):
			return r, permanentError{causeDenied, "only root can tell whether a password is empty"}
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return r, err
		}
	}

	rules.EmptyPasswords = &emptyPasswords
	return r, nil
}

// pwqualityMinLength returns the last minlen setting in libpwquality's files, or "" if there is
// none.
func (m machine) pwqualityMinLength() (length string) {
	names, _ := m.listFolder(PasswordQualityFile + ".d") // most machines lack this folder
	var text string
	for _, name := range names {
		if strings.HasSuffix(name, ".conf") {
			text += m.readText(PasswordQualityFile+".d/"+name) + "\n"
		}
	}

	for line := range strings.Lines(text + m.readText(PasswordQualityFile)) {
		line, _, _ = strings.Cut(line, "#")
		length = cmp.Or(findSetting(line, "minlen", "="), length)
	}
	return length
}
