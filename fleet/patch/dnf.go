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

func (dnf) locks() []lock {
	return []lock{
		{"/var/lib/dnf/rpmdb_lock.pid", pidLocked},
		{"/var/cache/dnf/metadata_lock.pid", pidLocked},
		{"/var/cache/dnf/download_lock.pid", pidLocked},
		{"/run/dnf/rpmtransaction.lock", disk.RecordLockHolder}, // dnf 5
		{rpmLock, disk.RecordLockHolder},
	}
}

// dnfCommand would wait for a lock for ever without exit_on_lock.
func dnfCommand(args ...string) []string {
	return append([]string{"dnf", "--assumeyes", "--setopt=exit_on_lock=True", "--setopt=clean_requirements_on_remove=False"}, args...)
}

// repair does nothing, since rpm keeps no note of an interrupted transaction.
func (dnf) repair(context.Context) error { return nil }

// refresh makes dnf fail if a repository is down. It stops at the first such one, so
// each is then refreshed alone.
func (d dnf) refresh(ctx context.Context) error {
	makecache := func(options ...string) []string {
		return dnfCommand(append(options, "--refresh", "--setopt=*.skip_if_unavailable=False", "makecache")...)
	}
	return d.refreshEach(ctx, d.fetch(ctx, makecache()...), func(repository string) []string { return makecache("--repo=" + repository) })
}

// withoutDead is a command that goes on without the repositories that are down.
func (d dnf) withoutDead(args ...string) []string {
	options := []string{"--setopt=*.skip_if_unavailable=True"}
	for _, repository := range d.dead {
		options = append(options, "--disablerepo="+repository)
	}
	return dnfCommand(append(options, args...)...)
}

func (d dnf) upgrade(ctx context.Context, only, held []spec) error {
	// With best, one update that cannot be installed would make dnf refuse them all.
	command := d.withoutDead("--setopt=best=False")
	for _, p := range held {
		command = append(command, "--exclude="+p.name)
	}
	return d.downloadAnd(ctx, "--downloadonly", append(command, "upgrade"), words(only, "-"))
}

func (d dnf) install(ctx context.Context, packages []spec) error {
	return d.downloadAnd(ctx, "--downloadonly", d.withoutDead("install"), words(packages, "-"))
}

func (d dnf) remove(ctx context.Context, packages []spec) error {
	if err := d.unneeded(ctx, packages); err != nil {
		return err
	}
	return d.transact(ctx, append(dnfCommand("remove"), words(packages, "-")...)...)
}

// unneeded asks rpm whether packages can go without taking others with them.
func (r *run) unneeded(ctx context.Context, packages []spec) error {
	_, err := r.try(ctx, append([]string{"rpm", "--erase", "--test"}, words(packages, "-")...)...)
	if exitcode.Of(err) > 0 {
		return fmt.Errorf("other packages need %s: remove those too with warren software remove, if they may go", list(names(packages)))
	}
	return err
}

func (d dnf) revert(ctx context.Context, earlier, added []spec) error {
	if len(earlier) > 0 {
		offered, err := d.try(ctx, append(d.withoutDead("--quiet", "repoquery", "--queryformat", "%{name}=%{evr}\n"), names(earlier)...)...)
		if err != nil {
			return err
		}
		if gone := slices.DeleteFunc(slices.Clone(earlier), func(p spec) bool { return slices.Contains(strings.Fields(offered), p.String()) }); len(gone) > 0 {
			return unavailable(gone...)
		}
	}
	return d.inTurn(ctx, earlier, added)
}

// inTurn reverts in two transactions.
func (r *run) inTurn(ctx context.Context, earlier, added []spec) error {
	if len(earlier) > 0 {
		if err := r.manager.install(ctx, earlier); err != nil {
			return err
		}
	}
	return r.removeLeft(ctx, added)
}

// removeLeft removes those of the packages that are still there.
func (r *run) removeLeft(ctx context.Context, packages []spec) error {
	_, left, err := r.missing(ctx, packages)
	if err != nil || len(left) == 0 {
		return err
	}
	return r.manager.remove(ctx, left)
}

// needsRestarting knows of more than kernels. It is a plug-in that may be missing,
// for which the exit code is the same.
func (d dnf) needsRestarting(ctx context.Context) bool {
	out, _ := d.ask(ctx, "dnf", "needs-restarting", "-r")
	return strings.Contains(out, "Reboot is required")
}
