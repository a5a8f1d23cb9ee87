package patch

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
)

const (
	defaultNotice = 5 * time.Minute
	maxNotice     = 24 * time.Hour
	maxPackages   = 1000
	maxWordLength = 200
)

// request holds the parsed arguments and options of an action.
type request struct {
	packages []packageSpec
	// installers, properties and programs apply only to Windows. properties are passed to the
	// installers. programs are names to remove that are not valid names of packages.
	installers []installer
	properties map[string]string
	programs   []string

	securityOnly     bool
	removeOldKernels bool
	updatePrograms   bool
	// holdPatterns match the packages to leave as they are, in the syntax of path.Match.
	holdPatterns []string
	reboot       bool
	// notice is how long users are warned before a reboot.
	notice time.Duration
	// jobPrefix is the beginning of the ID of the job to undo.
	jobPrefix string
}

// packageSpec names a package and its version. An empty version means any.
type packageSpec struct{ name, version string }

func (p packageSpec) String() string { return p.joinedBy("=") }

// joinedBy returns the name and the version with separator between them, or only the name if there
// is no version.
func (p packageSpec) joinedBy(separator string) string {
	if p.version == "" {
		return p.name
	}
	return p.name + separator + p.version
}

// isInstalledIn reports whether the package is in installed, which maps names to versions.
func (p packageSpec) isInstalledIn(installed map[string]string) bool {
	versions := splitVersions(installed[p.name])
	return len(versions) > 0 && p.version == "" || slices.Contains(versions, p.version)
}

// splitVersions splits a comma-separated list of versions that are installed side by side.
func splitVersions(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, ", ")
}

func formatSpecs(packages []packageSpec, separator string) (out []string) {
	for _, p := range packages {
		out = append(out, p.joinedBy(separator))
	}
	return out
}

func packageNames(packages []packageSpec) (out []string) {
	for _, p := range packages {
		out = append(out, p.name)
	}
	return out
}

func parseApply(a *jobv1.Action) (r request, err error) {
	if r, err = parseOptions(a, "security", "remove-old-kernels", "programs", "hold", "reboot", "notice"); err == nil {
		r.packages, err = parsePackages(a.GetArgs())
	}
	return r, err
}

func parseUndo(a *jobv1.Action) (request, error) {
	r, err := parseOptions(a, "reboot", "notice")
	if r.jobPrefix = strings.Join(a.GetArgs(), " "); r.jobPrefix != "" && (len(r.jobPrefix) < 4 || len(r.jobPrefix) > 32 || strings.Trim(r.jobPrefix, "0123456789abcdef") != "") {
		return r, fmt.Errorf("%.40q is not the id of a job: warren patches log lists them", r.jobPrefix)
	}
	return r, err
}

var errNoPackage = errors.New("name at least one package")

// parseInstall parses the request of software.install. Its options must be in capitals, and are
// properties for the MSIs.
func parseInstall(a *jobv1.Action) (r request, err error) {
	if len(a.GetArgs()) == 0 {
		return r, errNoPackage
	}

	var packages []string
	for _, arg := range a.GetArgs() {
		if !isInstaller(arg) {
			if strings.Contains(arg, `\`) || strings.Contains(arg, ":/") {
				return r, fmt.Errorf("%s is not a package or an MSI, whose path ends in .msi or .msi%sHASH: start another kind of installer with warren run", quotedPath(arg), hashMarker)
			}
			packages = append(packages, arg)
			continue
		}
		i, err := parseInstaller(arg)
		if err != nil {
			return r, err
		}
		r.installers = append(r.installers, i)
	}

	r.properties = a.GetOptions()
	for _, key := range slices.Sorted(maps.Keys(r.properties)) {
		switch {
		case !isProperty(key):
			return r, fmt.Errorf("%s has no option %.40q; an MSI's property is written in capitals, digits and underscores", a.GetName(), key)
		case len(r.installers) == 0:
			return r, fmt.Errorf("the property %s is for an MSI, and none is named", key)
		case key == "REBOOT":
			return r, errors.New("an installer may not restart the machine: leave REBOOT out, and use warren reboot")
		case !isOneLine(r.properties[key], maxLocationLength) || strings.Contains(r.properties[key], `"`):
			return r, fmt.Errorf("the property %s has to be one line of at most %d bytes, without a double quote", key, maxLocationLength)
		}
	}

	r.packages, err = parsePackages(packages)
	return r, err
}

func parseRemove(a *jobv1.Action) (r request, err error) {
	if len(a.GetArgs()) == 0 {
		return r, errNoPackage
	}
	if r, err = parseOptions(a); err != nil {
		return r, err
	}

	var packages []string
	for _, arg := range a.GetArgs() {
		// An argument that is not valid as a package may still be the name of a Windows program.
		// Any other invalid argument is refused by the second call of parsePackages, below.
		switch _, err := parsePackages([]string{arg}); {
		case isInstaller(arg):
			return r, errors.New("a program is not removed by its MSI: use the name that warren device --packages shows")
		case err != nil && isProgramName(arg):
			r.programs = append(r.programs, arg)
		default:
			packages = append(packages, arg)
		}
	}

	r.packages, err = parsePackages(packages)
	for _, p := range r.packages {
		if p.version != "" {
			return r, fmt.Errorf("packages are removed by name: write %s without a version", p.name)
		}
		if isEssential(p.name) {
			return r, essentialError(p.name)
		}
	}
	return r, err
}

// isProgramName reports whether s may be the name of a Windows program. It refuses text that looks
// like an option, a pattern or a Linux path.
func isProgramName(s string) bool {
	const maxBytes = 256 // as in the inventory
	isTrimmedLine := s != "" && s == strings.TrimSpace(s) && isOneLine(s, maxBytes)
	return isTrimmedLine && !strings.ContainsAny(s[:1], "-/=") && !strings.ContainsAny(s, "*?")
}

// parseOptions parses an action's options, and refuses any that is not among known.
func parseOptions(a *jobv1.Action, known ...string) (request, error) {
	r := request{notice: defaultNotice}
	for _, key := range slices.Sorted(maps.Keys(a.GetOptions())) {
		if !slices.Contains(known, key) {
			return r, fmt.Errorf("%s has no option %.40q", a.GetName(), key)
		}

		value := a.GetOptions()[key]
		switch key {
		case "security", "remove-old-kernels", "programs":
			if value != "true" && value != "false" {
				return r, fmt.Errorf("%s is true or false, not %.40q", key, value)
			}
			r.securityOnly = a.GetOptions()["security"] == "true"
			r.removeOldKernels = a.GetOptions()["remove-old-kernels"] == "true"
			r.updatePrograms = a.GetOptions()["programs"] == "true"
		case "reboot":
			if r.reboot = value == "auto"; !r.reboot && value != "never" {
				return r, fmt.Errorf("reboot is auto or never, not %.40q", value)
			}
		case "notice":
			seconds, err := strconv.ParseUint(value, 10, 31)
			if r.notice = time.Duration(seconds) * time.Second; err != nil || r.notice > maxNotice {
				return r, errors.New("the notice of a reboot may be from 0 seconds to 24 hours")
			}
		case "hold":
			r.holdPatterns = strings.Split(value, ",")
			if i := slices.IndexFunc(r.holdPatterns, func(pattern string) bool { return !isWord(pattern, "+._-:*?") }); i >= 0 {
				return r, fmt.Errorf("%.80q is not a package to hold: use a name, or a pattern such as linux-*", r.holdPatterns[i])
			}
		}
	}
	return r, nil
}

// parsePackages parses arguments of the forms NAME, NAME:ARCH and NAME=VERSION. It refuses any
// argument that a package manager could take for an option, a file, a pattern or an order to
// remove.
func parsePackages(args []string) (out []packageSpec, err error) {
	if len(args) > maxPackages {
		return nil, fmt.Errorf("a job may name at most %d packages", maxPackages)
	}

	for _, arg := range args {
		name, version, hasVersion := strings.Cut(arg, "=")
		isPlain := func(s, extraChars string) bool {
			return isWord(s, extraChars) && isWord(s[:1], "") && !strings.HasSuffix(s, "-")
		}
		isMalformed := !isPlain(name, "+._-:") || hasVersion && !isPlain(version, "+._-:~^")
		if isMalformed || slices.Contains([]string{".deb", ".rpm", ".apk"}, path.Ext(arg)) {
			return nil, fmt.Errorf("%.80q is not a package: use a name such as nginx, or nginx=1.24.0-2", arg)
		}

		switch i := slices.Index(packageNames(out), name); {
		case i < 0:
			out = append(out, packageSpec{name, version})
		case out[i].version != version:
			return nil, fmt.Errorf("%s is named with two versions: keep one", name)
		}
	}
	return out, nil
}

// isWord reports whether s consists of 1 to maxWordLength ASCII letters, digits and characters of
// extraChars.
func isWord(s, extraChars string) bool {
	return s != "" && len(s) <= maxWordLength && !strings.ContainsFunc(s, func(r rune) bool {
		isNoLetter := (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
		return (r < '0' || r > '9') && isNoLetter && !strings.ContainsRune(extraChars, r)
	})
}

// isHeld reports whether a hold pattern matches a package's name, with or without its architecture.
func (r request) isHeld(name string) bool {
	withoutArch, _, _ := strings.Cut(name, ":")
	return slices.ContainsFunc(r.holdPatterns, func(pattern string) bool {
		matchesName, _ := path.Match(pattern, name)
		matchesWithoutArch, _ := path.Match(pattern, withoutArch)
		return matchesName || matchesWithoutArch
	})
}

// isEssential reports whether a package must not be removed by any job. The package manager may
// protect further packages itself.
func isEssential(name string) bool {
	name, _, _ = strings.Cut(name, ":")
	return slices.Contains(strings.Fields(`warren
		apt dpkg dnf dnf5 yum rpm zypper libzypp apk-tools pacman
		init systemd systemd-sysv openrc base alpine-base filesystem
		libc6 glibc musl bash busybox coreutils util-linux
		kernel kernel-core kernel-default linux linux-lts linux-virt`), name)
}

func essentialError(name string) error {
	if name == "warren" {
		return errors.New("a job cannot remove warren: run warren leave on the machine, and remove the package there")
	}
	return fmt.Errorf("%s is essential to the system, so a job does not remove it", name)
}
