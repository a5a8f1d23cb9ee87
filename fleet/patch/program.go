package patch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// program is an entry of Windows' list of installed apps: a subkey of Uninstall.
type program struct {
	key, name, version string
	// uninstall and quiet are UninstallString and QuietUninstallString.
	uninstall, quiet string
	// msi tells that key is a product code, and bundle that WiX Burn has installed it.
	msi, bundle, noRemove bool
}

// versions are by name, as the inventory has them.
func versions(all []program) map[string]string {
	each := map[string][]string{}
	for _, p := range all {
		each[p.name] = append(each[p.name], cmp.Or(p.version, "-"))
	}
	out := map[string]string{}
	for name, have := range each {
		slices.Sort(have)
		out[name] = strings.Join(slices.Compact(have), ", ")
	}
	return out
}

// findProgram goes by the name, and else by the key. It is nil if there is none.
func findProgram(all []program, name string) (*program, error) {
	found := slices.DeleteFunc(slices.Clone(all), func(p program) bool { return !strings.EqualFold(p.name, name) })
	if len(found) == 0 {
		found = slices.DeleteFunc(slices.Clone(all), func(p program) bool { return !strings.EqualFold(p.key, name) })
	}
	var keys []string
	for _, p := range found {
		keys = append(keys, fmt.Sprintf("'%s' (version %s)", p.key, cmp.Or(p.version, "unknown")))
	}
	switch {
	case len(found) == 0:
		return nil, nil
	case len(found) > 1:
		return nil, fmt.Errorf("%d programs are named %s: name one by its key, %s", len(found), name, list(keys))
	}
	isWarren := func(p program) bool {
		return strings.EqualFold(p.name, "warren") && (p.key == found[0].key || strings.EqualFold(p.key, found[0].productCode()))
	}
	if slices.ContainsFunc(all, isWarren) {
		return nil, essentialError("warren")
	}
	return &found[0], nil
}

// similar are the names that contain one.
func similar(all []program, name string) (names []string) {
	for _, p := range all {
		if strings.Contains(strings.ToLower(p.name), strings.ToLower(name)) {
			names = append(names, "'"+p.name+"'")
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// productCode is empty unless Windows Installer removes the program.
func (p program) productCode() string {
	code := p.key
	if !p.msi {
		path, args := splitCommand(p.uninstall)
		if path = strings.ToLower(path); !strings.HasSuffix(strings.TrimSuffix(`\`+path, ".exe"), `\msiexec`) || p.quiet != "" {
			return ""
		}
		_, code, _ = strings.Cut(args, "{")
		code, _, _ = strings.Cut(code, "}")
		code = "{" + code + "}"
	}
	if !isProductCode(code) {
		return ""
	}
	return code
}

func isProductCode(s string) bool {
	isInBraces := len(s) == 38 && s[0] == '{' && s[37] == '}'
	return isInBraces && strings.Trim(s[1:37], "0123456789abcdefABCDEF-") == ""
}

// uninstaller returns a program's path, or its name in System32, and the rest of a command
// line that asks no question.
func (p program) uninstaller() (path, args string, _ error) {
	switch code := p.productCode(); {
	case p.noRemove:
		return "", "", fmt.Errorf("%s is marked as not removable, so a job does not remove it: ask its maker how", p.name)
	case code != "":
		return msiexec, "/x " + code, nil
	case p.quiet == "":
		return "", "", fmt.Errorf("%s names no silent way to remove it, and nobody could answer its questions: "+
			"start its uninstaller with warren run, and the option for silence that its maker documents: %s", p.name, cmp.Or(p.uninstall, "(it names none)"))
	}
	path, args = splitCommand(p.quiet)
	// These two would ask whether to restart the machine, or just do so.
	switch {
	case strings.HasSuffix(p.key, "_is1"): // Inno Setup
		args += " /SUPPRESSMSGBOXES /NORESTART"
	case p.bundle:
		args += " /norestart"
	}
	return path, args, nil
}

const msiexec = "msiexec.exe"

// splitCommand takes a path without quotes up to its .exe, where Windows would try
// C:\Program.exe first.
func splitCommand(line string) (path, args string) {
	line = strings.TrimSpace(line)
	if quoted, ok := strings.CutPrefix(line, `"`); ok {
		path, args, _ = strings.Cut(quoted, `"`)
		return path, strings.TrimSpace(args)
	}
	path, args, _ = strings.Cut(line, " ")
	if !strings.Contains(path, `\`) {
		return path, args
	}
	for i := len(".exe"); i <= len(line); i++ {
		if strings.EqualFold(line[i-len(".exe"):i], ".exe") && (i == len(line) || line[i] == ' ') {
			return line[:i], strings.TrimSpace(line[i:])
		}
	}
	return path, args
}
