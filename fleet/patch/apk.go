package patch

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// apk is the package manager of Alpine. Its downloads are part of its transaction.
type apk struct{ *run }

func (apk) lockFiles() []lockFile { return []lockFile{{"/lib/apk/db/lock", flockHolder}} }

// apkCommand returns a command line of apk. apk asks no questions, since its input is not a
// terminal.
func apkCommand(args ...string) []string {
	return append([]string{"apk", "--no-progress", "--wait", "60"}, args...)
}

func (apk) repairInterrupted(context.Context) error { return nil }

// refreshLists forces the download, since some versions of apk keep a list that is less than four
// hours old.
func (a apk) refreshLists(ctx context.Context) error {
	return a.runDownload(ctx, apkCommand("--force-refresh", "update")...)
}

func (a apk) upgradePackages(ctx context.Context, only, held []packageSpec) error {
	if i := slices.IndexFunc(only, func(p packageSpec) bool { return p.version != "" }); i >= 0 {
		return fmt.Errorf("apk upgrades only to the newest version: leave the version out, or pin it with warren software install -- %s", only[i])
	}

	command := append(apkCommand("upgrade"), packageNames(only)...)
	if len(held) == 0 {
		return a.runTransaction(ctx, command...)
	}

	if only == nil {
		command = append(apkCommand("upgrade", "--ignore"), packageNames(held)...)
	}
	plan, err := a.dryRun(ctx, append(command, "--simulate")...) // "(1/2) Upgrading musl (1.2.4-r0 -> 1.2.4-r2)"
	if err == nil {
		err = checkHeldUnchanged(held, strings.Fields(plan))
	}
	if err != nil {
		return err
	}
	return a.runTransaction(ctx, command...)
}

func (a apk) installPackages(ctx context.Context, packages []packageSpec) error {
	return a.runTransaction(ctx, append(apkCommand("add"), formatSpecs(packages, "=")...)...)
}

// removePackages relies on apk to keep packages that others need, and to say so.
func (a apk) removePackages(ctx context.Context, packages []packageSpec) error {
	return a.runTransaction(ctx, append(apkCommand("del"), packageNames(packages)...)...)
}

func (a apk) revertPackages(ctx context.Context, earlier, added []packageSpec) error {
	if len(earlier) > 0 {
		return fmt.Errorf("apk cannot go back to %s: Alpine's repositories keep only the newest version; restore the machine from a backup", shortList(formatSpecs(earlier, "=")))
	}
	return a.removePackages(ctx, added)
}
