package patch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// program is an entry in Windows' list of installed apps, which is a subkey of the registry key
// Uninstall.
type program struct {
	key, name, version string
	// uninstallCommand and quietCommand are the values UninstallString and QuietUninstallString.
	uninstallCommand, quietCommand string
	// isMSI is true if key is a product code of Windows Installer. isBundle is true if WiX Burn has
	// installed the program. noRemove is true if the program is marked as not removable.
	isMSI, isBundle, noRemove bool
}

// versionsByName maps each program's name to its installed versions, joined by commas as in the
// inventory.
func versionsByName(all []program) map[string]string {
	byName := map[string][]string{}
	for _, p := range all {
		byName[p.name] = append(byName[p.name], cmp.Or(p.version, "-"))
	}

	out := map[string]string{}
	for name, versions := range byName {
		slices.Sort(versions)
		out[name] = strings.Join(slices.Compact(versions), ", ")
	}
	return out
}

// findProgram returns the program with that name or, failing that, with that registry key. It
// returns nil if there is none, and an error if the name is ambiguous or the program is warren
// itself.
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
		return nil, fmt.Errorf("%d programs are named %s: name one by its key, %s", len(found), name, shortList(keys))
	}

	// Refuse warren's own entry, and also another entry whose uninstaller would remove warren's
	// product code.
	isWarren := func(p program) bool {
		return strings.EqualFold(p.name, "warren") && (p.key == found[0].key || strings.EqualFold(p.key, found[0].productCode()))
	}
	if slices.ContainsFunc(all, isWarren) {
		return nil, essentialError("warren")
	}
	return &found[0], nil
}

// similarNames returns the quoted names of the programs whose name contains name.
func similarNames(all []program, name string) (names []string) {
	for _, p := range all {
		if strings.Contains(strings.ToLower(p.name), strings.ToLower(name)) {
			names = append(names, "'"+p.name+"'")
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// productCode returns the program's product code if Windows Installer removes the program, and
// otherwise "".
func (p program) productCode() string {
	code := p.key
	// An entry that is not marked as an MSI still counts if its only uninstaller is msiexec. The
	// code is then the argument in braces.
	if !p.isMSI {
		path, args := splitCommand(p.uninstallCommand)
		if path = strings.ToLower(path); !strings.HasSuffix(strings.TrimSuffix(`\`+path, ".exe"), `\msiexec`) || p.quietCommand != "" {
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

// silentUninstaller returns the path and the arguments of a command that removes the program
// without questions. A path without a folder names a program in System32.
func (p program) silentUninstaller() (path, args string, _ error) {
	switch code := p.productCode(); {
	case p.noRemove:
		return "", "", fmt.Errorf("%s is marked as not removable, so a job does not remove it: ask its maker how", p.name)
	case code != "":
		return msiexec, "/x " + code, nil
	case p.quietCommand == "":
		return "", "", fmt.Errorf("%s names no silent way to remove it, and nobody could answer its questions: "+
			"start its uninstaller with warren run, and the option for silence that its maker documents: %s", p.name, cmp.Or(p.uninstallCommand, "(it names none)"))
	}

	path, args = splitCommand(p.quietCommand)
	// Without these options, the uninstallers of Inno Setup and WiX Burn would ask whether to
	// restart the machine, or just restart it.
	switch {
	case strings.HasSuffix(p.key, "_is1"): // Inno Setup
		args += " /SUPPRESSMSGBOXES /NORESTART"
	case p.isBundle:
		args += " /norestart"
	}
	return path, args, nil
}

const msiexec = "msiexec.exe"

// splitCommand splits a command line into the program's path and its arguments. An unquoted path
// extends to its ".exe", even across spaces. Windows itself would try C:\Program.exe first.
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
