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

func (zypper) locks() []lock {
	return []lock{{"/run/zypp.pid", pidLocked}, {rpmLock, disk.RecordLockHolder}}
}

func zypperCommand(args ...string) []string {
	return append([]string{"zypper", "--non-interactive", "--no-refresh"}, args...)
}

func (zypper) repair(context.Context) error { return nil }

func (z zypper) refresh(ctx context.Context) error {
	refresh := func(repositories ...string) []string {
		return append([]string{"zypper", "--non-interactive", "refresh"}, repositories...)
	}
	return z.refreshEach(ctx, z.fetch(ctx, refresh()...), func(repository string) []string { return refresh("--repo=" + repository) })
}

// withoutDead are the options that keep a command from the repositories that are down,
// since one package that cannot be fetched makes zypper install none.
func (z zypper) withoutDead() (options []string) {
	if len(z.dead) == 0 {
		return nil
	}
	for _, repository := range z.live {
		options = append(options, "--repo="+repository)
	}
	return options
}

func (z zypper) upgrade(ctx context.Context, only, held []spec) error {
	if len(held) == 0 {
		return z.commit(ctx, []string{"update"}, only)
	}
	// zypper's own locks are for good, so the held ones are left out by naming the others.
	if only == nil {
		pending, err := z.software.Pending(ctx)
		if err != nil {
			return err
		}
		for _, u := range pending {
			if !z.request.holds(u.GetName()) {
				only = append(only, spec{name: u.GetName()})
			}
		}
	}
	plan, err := z.try(ctx, slices.Concat(zypperCommand("--xmlout", "update", "--dry-run"), z.withoutDead(), words(only, "="))...)
	if err := informational(err); err != nil {
		return err
	}
	var changing []string
	for _, match := range regexp.MustCompile(`<solvable [^>]*\bname="([^"]+)"`).FindAllStringSubmatch(plan, -1) {
		changing = append(changing, match[1])
	}
	if err := spares(held, changing); err != nil {
		return err
	}
	return z.commit(ctx, []string{"update"}, only)
}

func (z zypper) install(ctx context.Context, packages []spec) error {
	return z.commit(ctx, []string{"install", "--name", "--oldpackage"}, packages)
}

func (z zypper) remove(ctx context.Context, packages []spec) error {
	if err := z.unneeded(ctx, packages); err != nil {
		return err
	}
	return informational(z.transact(ctx, append(zypperCommand("remove", "--name", "--no-clean-deps"), words(packages, "=")...)...))
}

func (z zypper) revert(ctx context.Context, earlier, added []spec) error {
	const notFound = 104
	err := z.inTurn(ctx, earlier, added)
	if exitcode.Of(err) == notFound {
		return unavailable(earlier...)
	}
	return err
}

func (z zypper) commit(ctx context.Context, command []string, packages []spec) error {
	command = append(zypperCommand(command...), z.withoutDead()...)
	if err := informational(z.fetch(ctx, slices.Concat(command, []string{"--download-only"}, words(packages, "="))...)); err != nil {
		return err
	}
	return informational(z.transact(ctx, append(command, words(packages, "=")...)...))
}

// informational drops the exit codes for a reboot, a restart of zypper and a
// repository that was skipped.
func informational(err error) error {
	if slices.Contains([]int{102, 103, 106}, exitcode.Of(err)) {
		return nil
	}
	return err
}
