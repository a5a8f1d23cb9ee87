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
	maxWord       = 200
)

// request is an action's arguments and options.
type request struct {
	packages []spec
	// installers and their properties are for Windows. So are programs, the names to
	// remove that no package could have.
	installers []installer
	properties map[string]string
	programs   []string

	security         bool
	removeOldKernels bool
	updatePrograms   bool
	// hold are patterns of path.Match.
	hold   []string
	reboot bool
	notice time.Duration
	// job is the beginning of the id of the job to undo.
	job string
}

// spec is a package, in any version if that is empty.
type spec struct{ name, version string }

func (p spec) String() string { return p.with("=") }

func (p spec) with(separator string) string {
	if p.version == "" {
		return p.name
	}
	return p.name + separator + p.version
}

// in reports whether the package is installed.
func (p spec) in(installed map[string]string) bool {
	have := versionsOf(installed[p.name])
	return len(have) > 0 && p.version == "" || slices.Contains(have, p.version)
}

// versionsOf splits the versions that are installed side by side.
func versionsOf(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, ", ")
}

func words(packages []spec, separator string) (out []string) {
	for _, p := range packages {
		out = append(out, p.with(separator))
	}
	return out
}

func names(packages []spec) (out []string) {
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
	if r.job = strings.Join(a.GetArgs(), " "); r.job != "" && (len(r.job) < 4 || len(r.job) > 32 || strings.Trim(r.job, "0123456789abcdef") != "") {
		return r, fmt.Errorf("%.40q is not the id of a job: warren patches log lists them", r.job)
	}
	return r, err
}

var errNoPackage = errors.New("name at least one package")

// parseInstall takes the options in capitals for properties of the MSIs.
func parseInstall(a *jobv1.Action) (r request, err error) {
	if len(a.GetArgs()) == 0 {
		return r, errNoPackage
	}
	var packages []string
	for _, arg := range a.GetArgs() {
		if !isInstaller(arg) {
			if strings.Contains(arg, `\`) || strings.Contains(arg, ":/") {
				return r, fmt.Errorf("%s is not a package or an MSI, whose path ends in .msi or .msi%sHASH: start another kind of installer with warren run", quotedPath(arg), pinMark)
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
		case !oneLine(r.properties[key], maxLocation) || strings.Contains(r.properties[key], `"`):
			return r, fmt.Errorf("the property %s has to be one line of at most %d bytes, without a double quote", key, maxLocation)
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
		if essential(p.name) {
			return r, essentialError(p.name)
		}
	}
	return r, err
}

// isProgramName refuses what is rather meant as an option, a pattern or a Linux file.
func isProgramName(s string) bool {
	const longest = 256 // as in the inventory
	isTrimmedLine := s != "" && s == strings.TrimSpace(s) && oneLine(s, longest)
	return isTrimmedLine && !strings.ContainsAny(s[:1], "-/=") && !strings.ContainsAny(s, "*?")
}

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
			r.security = a.GetOptions()["security"] == "true"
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
			r.hold = strings.Split(value, ",")
			if i := slices.IndexFunc(r.hold, func(pattern string) bool { return !spelled(pattern, "+._-:*?") }); i >= 0 {
				return r, fmt.Errorf("%.80q is not a package to hold: use a name, or a pattern such as linux-*", r.hold[i])
			}
		}
	}
	return r, nil
}

// parsePackages reads NAME, NAME:ARCH and NAME=VERSION. It refuses what a package
// manager could take for an option, a file, a pattern or an order to remove.
func parsePackages(args []string) (out []spec, err error) {
	if len(args) > maxPackages {
		return nil, fmt.Errorf("a job may name at most %d packages", maxPackages)
	}
	for _, arg := range args {
		name, version, versioned := strings.Cut(arg, "=")
		plain := func(s, others string) bool {
			return spelled(s, others) && spelled(s[:1], "") && !strings.HasSuffix(s, "-")
		}
		isMalformed := !plain(name, "+._-:") || versioned && !plain(version, "+._-:~^")
		if isMalformed || slices.Contains([]string{".deb", ".rpm", ".apk"}, path.Ext(arg)) {
			return nil, fmt.Errorf("%.80q is not a package: use a name such as nginx, or nginx=1.24.0-2", arg)
		}
		switch i := slices.Index(names(out), name); {
		case i < 0:
			out = append(out, spec{name, version})
		case out[i].version != version:
			return nil, fmt.Errorf("%s is named with two versions: keep one", name)
		}
	}
	return out, nil
}

// spelled reports whether s is a word of ASCII letters, digits and others.
func spelled(s, others string) bool {
	return s != "" && len(s) <= maxWord && !strings.ContainsFunc(s, func(r rune) bool {
		isNoLetter := (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
		return (r < '0' || r > '9') && isNoLetter && !strings.ContainsRune(others, r)
	})
}

// holds reports whether a package is held back, for whichever architecture.
func (r request) holds(name string) bool {
	bare, _, _ := strings.Cut(name, ":")
	return slices.ContainsFunc(r.hold, func(pattern string) bool {
		whole, _ := path.Match(pattern, name)
		part, _ := path.Match(pattern, bare)
		return whole || part
	})
}

// essential are the packages that no job removes, besides those that the package
// manager itself protects.
func essential(name string) bool {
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
