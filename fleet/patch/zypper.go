package patch

import (
	"context"
	"regexp"
	"slices"

	"warren/fleet/internal/exitcode"
	"warren/internal/disk"
)

// zypper is the package manager of SUSE.
type zypper struct{ *run }

func (zypper) lockFiles() []lockFile {
	return []lockFile{{"/run/zypp.pid", pidFileHolder}, {rpmLock, disk.RecordLockHolder}}
}

func zypperCommand(args ...string) []string {
	return append([]string{"zypper", "--non-interactive", "--no-refresh"}, args...)
}

func (zypper) repairInterrupted(context.Context) error { return nil }

func (z zypper) refreshLists(ctx context.Context) error {
	refresh := func(repositories ...string) []string {
		return append([]string{"zypper", "--non-interactive", "refresh"}, repositories...)
	}
	return z.findDeadSources(ctx, z.runDownload(ctx, refresh()...), func(repository string) []string { return refresh("--repo=" + repository) })
}

// liveRepoOptions returns the options that keep a command away from the repositories that are down.
// One package that cannot be fetched would make zypper install none.
func (z zypper) liveRepoOptions() (options []string) {
	if len(z.deadSources) == 0 {
		return nil
	}
	for _, repository := range z.liveSources {
		options = append(options, "--repo="+repository)
	}
	return options
}

func (z zypper) upgradePackages(ctx context.Context, only, held []packageSpec) error {
	if len(held) == 0 {
		return z.downloadAndRun(ctx, []string{"update"}, only)
	}

	// zypper's own locks are permanent, so the held packages are left out by naming all the others.
	if only == nil {
		pending, err := z.software.Pending(ctx)
		if err != nil {
			return err
		}
		for _, u := range pending {
			if !z.request.isHeld(u.GetName()) {
				only = append(only, packageSpec{name: u.GetName()})
			}
		}
	}

	plan, err := z.dryRun(ctx, slices.Concat(zypperCommand("--xmlout", "update", "--dry-run"), z.liveRepoOptions(), formatSpecs(only, "="))...)
	if err := ignoreInformational(err); err != nil {
		return err
	}
	var changing []string
	for _, match := range regexp.MustCompile(`<solvable [^>]*\bname="([^"]+)"`).FindAllStringSubmatch(plan, -1) {
		changing = append(changing, match[1])
	}
	if err := checkHeldUnchanged(held, changing); err != nil {
		return err
	}

	return z.downloadAndRun(ctx, []string{"update"}, only)
}

func (z zypper) installPackages(ctx context.Context, packages []packageSpec) error {
	return z.downloadAndRun(ctx, []string{"install", "--name", "--oldpackage"}, packages)
}

func (z zypper) removePackages(ctx context.Context, packages []packageSpec) error {
	if err := z.checkNoDependants(ctx, packages); err != nil {
		return err
	}
	return ignoreInformational(z.runTransaction(ctx, append(zypperCommand("remove", "--name", "--no-clean-deps"), formatSpecs(packages, "=")...)...))
}

func (z zypper) revertPackages(ctx context.Context, earlier, added []packageSpec) error {
	const notFound = 104
	err := z.revertInTwoSteps(ctx, earlier, added)
	if exitcode.Of(err) == notFound {
		return unavailableError(earlier...)
	}
	return err
}

// downloadAndRun first downloads the packages for a command of zypper, and then runs it as a
// transaction.
func (z zypper) downloadAndRun(ctx context.Context, command []string, packages []packageSpec) error {
	command = append(zypperCommand(command...), z.liveRepoOptions()...)
	if err := ignoreInformational(z.runDownload(ctx, slices.Concat(command, []string{"--download-only"}, formatSpecs(packages, "="))...)); err != nil {
		return err
	}
	return ignoreInformational(z.runTransaction(ctx, append(command, formatSpecs(packages, "=")...)...))
}

// ignoreInformational returns nil for zypper's exit codes that only inform: a reboot is needed
// (102), zypper must be restarted (103), or a repository was skipped (106). It returns any other
// err unchanged.
func ignoreInformational(err error) error {
	if slices.Contains([]int{102, 103, 106}, exitcode.Of(err)) {
		return nil
	}
	return err
}
