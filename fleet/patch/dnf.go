package patch

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"warren/fleet/internal/exitcode"
	"warren/internal/disk"
)

// dnf is the package manager of Fedora, Red Hat and their relatives.
type dnf struct{ *run }

const rpmLock = "/var/lib/rpm/.rpm.lock"

func (dnf) lockFiles() []lockFile {
	return []lockFile{
		{"/var/lib/dnf/rpmdb_lock.pid", pidFileHolder},
		{"/var/cache/dnf/metadata_lock.pid", pidFileHolder},
		{"/var/cache/dnf/download_lock.pid", pidFileHolder},
		{"/run/dnf/rpmtransaction.lock", disk.RecordLockHolder}, // dnf 5
		{rpmLock, disk.RecordLockHolder},
	}
}

// dnfCommand returns a command line of dnf. Without exit_on_lock, dnf would wait for a lock for
// ever.
func dnfCommand(args ...string) []string {
	return append([]string{"dnf", "--assumeyes", "--setopt=exit_on_lock=True", "--setopt=clean_requirements_on_remove=False"}, args...)
}

// repairInterrupted does nothing, since rpm keeps no record of an interrupted transaction.
func (dnf) repairInterrupted(context.Context) error { return nil }

// refreshLists makes dnf fail if a repository is down. dnf stops at the first such repository, so
// after a failure each repository is refreshed separately.
func (d dnf) refreshLists(ctx context.Context) error {
	makecache := func(options ...string) []string {
		return dnfCommand(append(options, "--refresh", "--setopt=*.skip_if_unavailable=False", "makecache")...)
	}
	return d.findDeadSources(ctx, d.runDownload(ctx, makecache()...), func(repository string) []string { return makecache("--repo=" + repository) })
}

// commandWithoutDead returns a command line of dnf that skips the repositories that are down.
func (d dnf) commandWithoutDead(args ...string) []string {
	options := []string{"--setopt=*.skip_if_unavailable=True"}
	for _, repository := range d.deadSources {
		options = append(options, "--disablerepo="+repository)
	}
	return dnfCommand(append(options, args...)...)
}

func (d dnf) upgradePackages(ctx context.Context, only, held []packageSpec) error {
	// With best=True, one update that cannot be installed would make dnf refuse them all.
	command := d.commandWithoutDead("--setopt=best=False")
	for _, p := range held {
		command = append(command, "--exclude="+p.name)
	}
	return d.downloadThenRun(ctx, "--downloadonly", append(command, "upgrade"), formatSpecs(only, "-"))
}

func (d dnf) installPackages(ctx context.Context, packages []packageSpec) error {
	return d.downloadThenRun(ctx, "--downloadonly", d.commandWithoutDead("install"), formatSpecs(packages, "-"))
}

func (d dnf) removePackages(ctx context.Context, packages []packageSpec) error {
	if err := d.checkNoDependants(ctx, packages); err != nil {
		return err
	}
	return d.runTransaction(ctx, append(dnfCommand("remove"), formatSpecs(packages, "-")...)...)
}

// checkNoDependants asks rpm whether other packages depend on packages, and fails if so.
func (r *run) checkNoDependants(ctx context.Context, packages []packageSpec) error {
	_, err := r.dryRun(ctx, append([]string{"rpm", "--erase", "--test"}, formatSpecs(packages, "-")...)...)
	if exitcode.Of(err) > 0 {
		return fmt.Errorf("other packages need %s: remove those too with warren software remove, if they may go", shortList(packageNames(packages)))
	}
	return err
}

func (d dnf) revertPackages(ctx context.Context, earlier, added []packageSpec) error {
	if len(earlier) > 0 {
		offered, err := d.dryRun(ctx, append(d.commandWithoutDead("--quiet", "repoquery", "--queryformat", "%{name}=%{evr}\n"), packageNames(earlier)...)...)
		if err != nil {
			return err
		}
		if unobtainable := slices.DeleteFunc(slices.Clone(earlier), func(p packageSpec) bool { return slices.Contains(strings.Fields(offered), p.String()) }); len(unobtainable) > 0 {
			return unavailableError(unobtainable...)
		}
	}
	return d.revertInTwoSteps(ctx, earlier, added)
}

// revertInTwoSteps installs the earlier versions in one transaction, and removes the added packages
// in another.
func (r *run) revertInTwoSteps(ctx context.Context, earlier, added []packageSpec) error {
	if len(earlier) > 0 {
		if err := r.manager.installPackages(ctx, earlier); err != nil {
			return err
		}
	}
	return r.removeIfInstalled(ctx, added)
}

// removeIfInstalled removes those of the packages that are still installed.
func (r *run) removeIfInstalled(ctx context.Context, packages []packageSpec) error {
	_, present, err := r.splitByInstalled(ctx, packages)
	if err != nil || len(present) == 0 {
		return err
	}
	return r.manager.removePackages(ctx, present)
}

// needsRestarting asks dnf whether a reboot is required, which covers more than new kernels. It
// goes by the output, because the exit code is the same if the needs-restarting plug-in is missing.
func (d dnf) needsRestarting(ctx context.Context) bool {
	out, _ := d.captureOutput(ctx, "dnf", "needs-restarting", "-r")
	return strings.Contains(out, "Reboot is required")
}
