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

// PasswordQualityFile is pwquality.conf(5). It wins over the files in its ".d" folder.
const PasswordQualityFile = "/etc/security/pwquality.conf"

// passwordStack returns the path of PAM's password configuration, in the layout of Debian and SUSE,
// or of Red Hat and Arch.
func (m machine) passwordStack() string {
	for _, name := range []string{"/etc/pam.d/common-password", "/etc/pam.d/system-auth"} {
		if m.has(name) {
			return name
		}
	}
	return ""
}

// PasswordModule is the module that a line of pam.d(5) uses to change passwords, such
// as "pam_unix.so"; empty for any other line.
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

// passwordRules reads the rules for local accounts. Of shadow(5) it keeps only a count.
func (m machine) passwordRules(context.Context, request) (reading, error) {
	stack := m.passwordStack()
	if stack == "" {
		return reading{}, lacking("the machine has no PAM rules for passwords")
	}
	rules := &fleetv1.PasswordRules{}
	for line := range strings.Lines(m.text(stack)) {
		line, _, _ = strings.Cut(line, "#")
		length := setting(strings.Join(strings.Fields(line), "\n"), "minlen", "=")
		switch module := PasswordModule(line); module {
		case "pam_unix.so":
			length = cmp.Or(length, "6")
		case "pam_pwquality.so":
			length = cmp.Or(length, m.qualityLength(), "8")
		case "pam_cracklib.so":
			length = cmp.Or(length, "9")
		case "pam_passwdqc.so":
			return reading{}, lacking("warren cannot read the rules of %s", module)
		default:
			continue
		}
		rules.MinLength = max(rules.MinLength, uint32(number(length)))
	}
	if rules.MinLength == 0 {
		return reading{}, lacking("%s uses no module that warren knows", stack)
	}
	r := found(&fleetv1.Inventory{PasswordRules: rules})
	var empty uint32
	for _, file := range []string{"/etc/passwd", "/etc/shadow"} {
		err := m.parseFile(file, lines(func(line []byte) {
			if name, rest, _ := strings.Cut(string(line), ":"); strings.HasPrefix(rest, ":") && strings.TrimLeft(name, "+-#") == name {
				empty++
			}
		}))
		switch {
		case errors.Is(err, fs.ErrPermission):
			return r, obstacle{denied, "only root can tell whether a password is empty"}
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return r, err
		}
	}
	rules.EmptyPasswords = &empty
	return r, nil
}

// qualityLength is the last minlen that libpwquality reads.
func (m machine) qualityLength() (length string) {
	names, _ := m.names(PasswordQualityFile + ".d") // most machines have none
	var text string
	for _, name := range names {
		if strings.HasSuffix(name, ".conf") {
			text += m.text(PasswordQualityFile+".d/"+name) + "\n"
		}
	}
	for line := range strings.Lines(text + m.text(PasswordQualityFile)) {
		line, _, _ = strings.Cut(line, "#")
		length = cmp.Or(setting(line, "minlen", "="), length)
	}
	return length
}
