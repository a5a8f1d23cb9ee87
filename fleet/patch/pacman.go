package patch

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
)

// pacman is the package manager of Arch Linux.
type pacman struct{ *run }

func (pacman) lockFiles() []lockFile {
	return []lockFile{{"/var/lib/pacman/db.lck", existenceLockHolder}}
}

func pacmanCommand(args ...string) []string {
	return append([]string{"pacman", "--noconfirm", "--noprogressbar"}, args...)
}

func (pacman) repairInterrupted(context.Context) error { return nil }

func (p pacman) refreshLists(ctx context.Context) error {
	return p.runDownload(ctx, pacmanCommand("--sync", "--refresh")...)
}

func (p pacman) upgradePackages(ctx context.Context, _, held []packageSpec) error {
	command := pacmanCommand("--sync", "--sysupgrade")
	if len(held) > 0 {
		command = append(command, "--ignore", strings.Join(packageNames(held), ","))
		// With --noconfirm, pacman upgrades an ignored package if another package needs that, so
		// check its plan first.
		plan, err := p.dryRun(ctx, append(command, "--print", "--print-format", "%n")...)
		if err == nil {
			err = checkHeldUnchanged(held, strings.Split(plan, "\n"))
		}
		if err != nil {
			return err
		}
	}
	return p.downloadThenRun(ctx, "--downloadonly", command, nil)
}

func (p pacman) installPackages(ctx context.Context, packages []packageSpec) error {
	return p.downloadThenRun(ctx, "--downloadonly", pacmanCommand("--sync", "--needed"), formatSpecs(packages, "="))
}

func (p pacman) removePackages(ctx context.Context, packages []packageSpec) error {
	return p.runTransaction(ctx, append(pacmanCommand("--remove"), packageNames(packages)...)...)
}

// revertPackages takes the earlier versions from pacman's cache, since the repositories have only
// the newest.
func (p pacman) revertPackages(ctx context.Context, earlier, added []packageSpec) error {
	var files []string
	for _, e := range earlier {
		cached, _ := filepath.Glob(p.path("/var/cache/pacman/pkg/" + e.joinedBy("-") + "-*.pkg.tar*"))
		if cached = slices.DeleteFunc(cached, func(file string) bool { return filepath.Ext(file) == ".sig" }); len(cached) == 0 {
			return unavailableError(e)
		}
		files = append(files, cached[0])
	}

	if len(files) > 0 {
		if err := p.runTransaction(ctx, append(pacmanCommand("--upgrade"), files...)...); err != nil {
			return err
		}
	}
	return p.removeIfInstalled(ctx, added)
}
