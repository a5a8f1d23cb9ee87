package patch

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"warren/fleet/internal/exitcode"
	"warren/internal/disk"
)

// apt is the package manager of Debian and its derivatives.
type apt struct{ *run }

func (apt) lockFiles() []lockFile {
	return []lockFile{
		{"/var/lib/dpkg/lock-frontend", disk.RecordLockHolder},
		{"/var/lib/dpkg/lock", disk.RecordLockHolder},
		{"/var/lib/apt/lists/lock", disk.RecordLockHolder},
		{"/var/cache/apt/archives/lock", disk.RecordLockHolder},
	}
}

func aptGet(args ...string) []string {
	argv := []string{"apt-get", "--quiet", "--yes"}
	for _, option := range []string{
		"Dpkg::Options::=--force-confdef", "Dpkg::Options::=--force-confold", "Dpkg::Use-Pty=0",
		"DPkg::Lock::Timeout=60",      // in case another program takes the lock after awaitLocks
		"APT::Cmd::Pattern-Only=true", // A name with a dot must not be taken for a regular expression.
		"APT::Get::AutomaticRemove=false",
	} {
		argv = append(argv, "-o", option)
	}
	return append(argv, args...)
}

func (a apt) repairInterrupted(ctx context.Context) error {
	if broken, err := a.wasInterrupted(ctx); !broken {
		return err
	}

	a.printLine("dpkg was interrupted earlier. Finishing that first.")
	err := a.runTransaction(ctx, "dpkg", "--force-confdef", "--force-confold", "--configure", "--pending")
	if broken, _ := a.wasInterrupted(ctx); broken { // A half-unpacked package has to be fetched again.
		_ = a.refreshLists(ctx) // the existing lists may be enough
		err = a.downloadThenRun(ctx, "--download-only", aptGet("--fix-broken", "--no-remove", "install"), nil)
	}
	if err != nil {
		return fmt.Errorf("finish what dpkg had begun: %w", err)
	}
	return nil
}

// wasInterrupted reports whether dpkg has left a transaction unfinished.
func (a apt) wasInterrupted(ctx context.Context) (bool, error) {
	if unmerged, _ := filepath.Glob(a.path("/var/lib/dpkg/updates/[0-9]*")); len(unmerged) > 0 {
		return true, nil
	}

	states, err := a.captureOutput(ctx, "dpkg-query", "--show", "--showformat", "${db:Status-Status}\n")
	return slices.ContainsFunc(strings.Fields(states), func(state string) bool {
		return state == "unpacked" || strings.HasPrefix(state, "half-") || strings.HasPrefix(state, "triggers-")
	}), err
}

func (a apt) refreshLists(ctx context.Context) error {
	if err := a.awaitLocks(ctx); err != nil {
		return err
	}

	var out strings.Builder
	// Without these options, apt would succeed if a server is down, and fail if a suite has been
	// renamed.
	err := a.runInterruptible(ctx, io.MultiWriter(a.call.Stdout, &out), aptGet("-o", "APT::Update::Error-Mode=any", "-o", "Acquire::AllowReleaseInfoChange::Suite=true", "update"))
	a.deadSources = nil
	if exitcode.Of(err) == 0 {
		return err
	}

	for line := range strings.Lines(out.String()) { // "Err:2 http://deb.debian.org/debian bookworm InRelease"
		if f := strings.Fields(line); len(f) > 2 && strings.HasPrefix(f[0], "Err:") {
			suite, _, _ := strings.Cut(f[2], "/")
			if source := f[1] + " " + suite; !slices.Contains(a.deadSources, source) {
				a.deadSources = append(a.deadSources, source)
			}
		}
	}
	return a.deadSourcesError(err)
}

// upgradePackages removes a package only if that makes way for a package that the request names.
func (a apt) upgradePackages(ctx context.Context, only, held []packageSpec) error {
	preferencesFile, err := a.writePins(held, nil)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(preferencesFile) }()

	withPins := func(args ...string) []string {
		options := []string{"-o", "Dir::Etc::Preferences=" + preferencesFile}
		// The machine's own pins may ask for an older version. A version that the job names must
		// not be older.
		if !slices.ContainsFunc(only, func(p packageSpec) bool { return p.version != "" }) {
			options = append(options, "--allow-downgrades")
		}
		return aptGet(append(options, args...)...)
	}

	// These are the two possible commands. Without Mark-Auto, a library that is upgraded by name
	// would be marked as manually installed.
	upgradeAll := withPins("--with-new-pkgs", "upgrade")
	upgradeNamed := withPins("-o", "APT::Get::Mark-Auto=true", "--only-upgrade", "install")
	if len(a.request.packages) > 0 {
		return a.runIfAccepted(ctx, upgradeNamed, formatSpecs(only, "="), func(installs, removes []packageSpec) error { return a.checkRemovable(removes) })
	}

	// One update that cannot be fetched or installed would make apt refuse them all. So leave out
	// the updates that cannot be installed, pin away those that cannot be fetched, and try again.
	for unobtainable := []packageSpec(nil); ; {
		command := upgradeAll
		if only != nil {
			installable, _, err := a.simulateCommand(ctx, upgradeAll, nil)
			only = slices.DeleteFunc(slices.Clone(only), func(p packageSpec) bool { return !slices.Contains(packageNames(installable), p.name) })
			if err != nil || len(only) == 0 {
				return err
			}
			command = slices.Concat(upgradeNamed, []string{"--no-remove"}, packageNames(only))
		}

		err := a.runDownload(ctx, slices.Concat(command, []string{"--download-only"})...)
		if err == nil {
			return a.runTransaction(ctx, command...)
		}

		// Try again only if a source is down, and there are further versions to pin away.
		newlyMissing := slices.DeleteFunc(a.missingArchives(ctx, command), func(p packageSpec) bool { return slices.Contains(unobtainable, p) })
		if len(a.deadSources) == 0 || len(newlyMissing) == 0 {
			return err
		}
		unobtainable = append(unobtainable, newlyMissing...)
		if _, err := a.writePins(held, unobtainable); err != nil {
			return err
		}
	}
}

// missingArchives returns the package versions that a command has yet to download. It reads lines
// such as:
//
//	'http://deb.debian.org/debian/pool/main/v/vim/vim_9.0_amd64.deb' vim_2%3a9.0_amd64.deb 1567 SHA256:5f0c
func (a apt) missingArchives(ctx context.Context, command []string) (missing []packageSpec) {
	// An error is ignored here, since the caller reports the error of the download itself.
	out, _ := a.captureOutput(ctx, slices.Concat(command, []string{"--print-uris"})...)
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		if len(f) < 3 || !strings.HasPrefix(f[0], "'") {
			continue
		}
		// A local file needs no download, since apt uses it in place.
		if path, local := strings.CutPrefix(strings.Trim(f[0], "'"), "file:"); local {
			if _, err := os.Stat(unescape(path)); err == nil {
				continue
			}
		}
		if parts := strings.Split(strings.TrimSuffix(f[1], ".deb"), "_"); len(parts) == 3 {
			missing = append(missing, packageSpec{strings.TrimSuffix(parts[0]+":"+parts[2], ":all"), unescape(parts[1])})
		}
	}
	return missing
}

func unescape(s string) string {
	unescaped, _ := url.PathUnescape(s) // apt's escapes are valid
	return unescaped
}

// writePins writes an apt preferences file that keeps the held packages at their versions, and
// forbids the unobtainable versions. These pins precede the machine's own preferences, and thus
// override them. Unlike apt-mark hold, the file has no lasting effect if the job is killed.
func (a apt) writePins(held, unobtainable []packageSpec) (file string, err error) {
	var text []byte
	for _, p := range held {
		text = fmt.Appendf(text, "Package: %s\nPin: version %s\nPin-Priority: 32767\n\n", p.name, p.version)
	}
	for _, p := range unobtainable {
		text = fmt.Appendf(text, "Package: %s\nPin: version %s\nPin-Priority: -1\n\n", p.name, p.version)
	}

	machinePins, _ := os.ReadFile(a.path("/etc/apt/preferences")) // most machines have no such file
	file = filepath.Join(a.path(journalDir), "preferences")
	return file, os.WriteFile(file, append(text, machinePins...), 0o600)
}

func (a apt) installPackages(ctx context.Context, packages []packageSpec) error {
	return a.runIfAccepted(ctx, aptGet("--allow-downgrades", "install"), formatSpecs(packages, "="), func(installs, removes []packageSpec) error {
		for _, p := range packages {
			if !slices.Contains(packageNames(installs), p.name) {
				return fmt.Errorf("apt has no package of its own that is named %s: use the name that apt-cache policy shows", p.name)
			}
		}
		return a.checkRemovable(removes)
	})
}

func (a apt) removePackages(ctx context.Context, packages []packageSpec) error {
	return a.revertPackages(ctx, nil, packages)
}

// revertPackages takes each earlier version from a repository, or else from apt's cache.
func (a apt) revertPackages(ctx context.Context, earlier, added []packageSpec) error {
	var args []string
	var unobtainable []packageSpec
	for _, p := range earlier {
		name, _, _ := strings.Cut(p.name, ":")
		offered, _ := a.captureOutput(ctx, "apt-cache", "madison", p.name)
		cached, _ := filepath.Glob(a.path("/var/cache/apt/archives/" + name + "_" + strings.ReplaceAll(p.version, ":", "%3a") + "_*.deb"))
		switch {
		case slices.Contains(strings.Fields(offered), p.version):
			args = append(args, p.String())
		case len(cached) == 1:
			args = append(args, cached[0])
		default:
			unobtainable = append(unobtainable, p)
		}
	}

	if ctx.Err() != nil {
		return errStopped
	}
	if len(unobtainable) > 0 {
		return unavailableError(unobtainable...)
	}

	for _, p := range added {
		// The suffix "-" makes apt remove a package.
		args = append(args, p.name+"-")
	}

	// A package that is reinstalled must not be marked as automatically installed, since apt would
	// then consider it unneeded.
	reinstalls := slices.ContainsFunc(earlier, func(p packageSpec) bool { return a.before[p.name] == "" })
	return a.runIfAccepted(ctx, aptGet("-o", fmt.Sprint("APT::Get::Mark-Auto=", !reinstalls), "--allow-downgrades", "install"), args, func(_, removes []packageSpec) error {
		if others := slices.DeleteFunc(packageNames(removes), func(name string) bool { return slices.Contains(packageNames(added), name) }); len(others) > 0 {
			return fmt.Errorf("this would also remove %s: remove those too with warren software remove, if they may go", shortList(others))
		}
		return nil
	})
}

// runIfAccepted simulates a command, and runs it only if accept approves of the packages that it
// would install and remove.
func (a apt) runIfAccepted(ctx context.Context, command, args []string, accept func(installs, removes []packageSpec) error) error {
	installs, removes, err := a.simulateCommand(ctx, command, args)
	if err == nil {
		err = accept(installs, removes)
	}
	if err != nil {
		return err
	}
	return a.downloadThenRun(ctx, "--download-only", command, args)
}

// simulateCommand returns the packages that a command would install and remove.
func (a apt) simulateCommand(ctx context.Context, command, args []string) (installs, removes []packageSpec, err error) {
	out, err := a.dryRun(ctx, slices.Concat(command, []string{"--simulate"}, args)...)
	for line := range strings.Lines(out) {
		switch f := strings.Fields(line); {
		case len(f) > 1 && f[0] == "Inst":
			installs = append(installs, packageSpec{name: f[1]})
		case len(f) > 1 && (f[0] == "Remv" || f[0] == "Purg"):
			removes = append(removes, packageSpec{name: f[1]})
		}
	}
	return installs, removes, err
}
