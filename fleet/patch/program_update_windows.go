package patch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winpkg"
	"warren/fleet/inventory"
)

// programUpdate is the part of a run of patch.apply that updates programs.
type programUpdate struct {
	*programRun
	// named holds the programs that --package names. If it is empty, all outdated programs are
	// updated.
	named []packageSpec
	// isListed is true for each program of --package that a package manager has listed as outdated.
	isListed map[string]bool
}

// applyWithPrograms runs Windows Update, and then updates the programs, even if Windows Update has
// failed. Both steps add to w.changes, so the run has one entry in the journal and one reboot.
func (src softwareSources) applyWithPrograms(ctx context.Context, w *windowsUpdate) error {
	before, err := installedPrograms()
	if err != nil {
		return err
	}
	w.before = versionsByName(before)

	updates, programs := splitPrograms(w.request.packages)
	wantsAll := len(w.request.packages) == 0
	w.request.packages = updates
	u := &programUpdate{programRun: &programRun{run: w.run, softwareSources: src}, named: programs, isListed: map[string]bool{}}

	if w.call.Resumed != nil {
		err = w.recoverChanges(ctx)
	} else {
		if wantsAll || len(updates) > 0 {
			err = w.applyUpdates(ctx)
		}
		if wantsAll || len(programs) > 0 {
			err = errors.Join(err, u.updateAll(ctx))
		}
	}

	changes, readErr := u.findChanges()
	w.changes = append(w.changes, changes...)
	u.requestInventoryRefresh()
	return errors.Join(err, readErr)
}

// splitPrograms divides the names of --package into those of Windows Update, which are KB numbers
// or the IDs of updates, and those of programs.
func splitPrograms(packages []packageSpec) (updates, programs []packageSpec) {
	updateName := regexp.MustCompile(`(?i)^(KB\d+|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$`)
	for _, p := range packages {
		if updateName.MatchString(p.name) {
			updates = append(updates, p)
		} else {
			programs = append(programs, p)
		}
	}
	return updates, programs
}

// requestInventoryRefresh makes the inventory read the outdated programs again.
func (s *programRun) requestInventoryRefresh() {
	// If this fails, the inventory catches up at its next regular reading.
	_ = os.WriteFile(s.path(inventory.ProgramsJobFile), []byte(time.Now().String()), 0o600)
}

// updateAll updates the chosen programs of both package managers. Chocolatey goes first, because
// winget also lists the programs that Chocolatey has installed, and would update them without
// Chocolatey's knowledge.
func (u *programUpdate) updateAll(ctx context.Context) (err error) {
	missingManagers := 0
	managers := []string{winpkg.Choco, winpkg.Winget}
	for _, manager := range managers {
		if ctx.Err() != nil {
			return errors.Join(err, errStopped)
		}

		outdated, readErr := u.Outdated(ctx, manager)
		if errors.Is(readErr, winpkg.ErrNotInstalled) {
			missingManagers++
			u.printLine("This machine has no %s.", manager)
			continue
		}
		if readErr != nil {
			err = errors.Join(err, errOrStopped(ctx, readErr))
		}
		err = errors.Join(err, u.updateWith(ctx, manager, u.choosePrograms(outdated)))
	}

	if missingManagers == len(managers) {
		u.printLine("No program was checked: install winget or Chocolatey.")
	}
	for _, p := range u.named {
		if !u.isListed[p.name] {
			u.printLine("%s is not listed as outdated here: it is current, pinned or not installed.", p.name)
		}
	}
	return err
}

// chosenProgram is an outdated program that is to be updated.
type chosenProgram struct {
	*fleetv1.OutdatedProgram
	// version is the version to install. It is empty for the newest.
	version string
	// needsRestart is true if the program's installer has asked for a restart.
	needsRestart bool
}

func (p chosenProgram) packageName() string { return winpkg.PackageName(p.OutdatedProgram) }

// choosePrograms returns the outdated programs that are to be updated. It tells the user which
// programs are skipped because they are held or pinned.
func (u *programUpdate) choosePrograms(outdated []*fleetv1.OutdatedProgram) (chosen []chosenProgram) {
	var held, pinned []string
	for _, p := range outdated {
		p.Id = completeID(p.GetId(), slices.Concat(u.request.holdPatterns, packageNames(u.named)))
		candidate := chosenProgram{OutdatedProgram: p}
		matches := func(pattern string) bool { return matchesProgram(pattern, p) }

		i := slices.IndexFunc(packageNames(u.named), matches)
		isNamed := i >= 0
		if isNamed {
			u.isListed[u.named[i].name] = true
			candidate.version = u.named[i].version
		}

		// The programs that winget lists as pinned are those that it upgrades only by name. It does
		// not list the programs that a person has pinned.
		mayUpdate := !p.GetPinned() || isNamed && p.GetManager() == winpkg.Winget
		isRepeated := slices.ContainsFunc(chosen, func(c chosenProgram) bool { return c.GetId() == p.GetId() })
		// Silently skip a program that --package leaves out, that is already chosen, or that
		// already has the named version.
		switch {
		case !isNamed && len(u.named) > 0, isRepeated, candidate.version == p.GetInstalled():
		case slices.ContainsFunc(u.request.holdPatterns, matches):
			held = append(held, candidate.packageName())
		case !mayUpdate:
			pinned = append(pinned, candidate.packageName())
		default:
			chosen = append(chosen, candidate)
		}
	}

	if len(held) > 0 {
		u.printLine("Held back: %s.", shortList(held))
	}
	if len(pinned) > 0 {
		u.printLine("Pinned: %s.", shortList(pinned))
	}
	return chosen
}

// matchesProgram reports whether a name or pattern matches a program's ID, with or without the
// prefix of its manager.
func matchesProgram(pattern string, p *fleetv1.OutdatedProgram) bool {
	return slices.ContainsFunc([]string{p.GetId(), winpkg.PackageName(p)}, func(name string) bool {
		matches, _ := path.Match(strings.ToLower(pattern), strings.ToLower(name))
		return matches
	})
}

// completeID restores an ID that winget has truncated. It returns the first of the known names that
// begins like the ID. If there is none, or the ID is complete, it returns id.
func completeID(id string, known []string) string {
	prefix, isTruncated := strings.CutSuffix(id, winpkg.Ellipsis)
	for _, name := range known {
		name = strings.TrimPrefix(name, wingetPrefix)
		if isTruncated && strings.HasPrefix(strings.ToLower(name), strings.ToLower(prefix)) {
			return name
		}
	}
	return id
}

// updateWith updates the chosen programs of one package manager. A failure does not stop the other
// updates.
func (u *programUpdate) updateWith(ctx context.Context, manager string, chosen []chosenProgram) error {
	var updated []chosenProgram
	err := tryEach(ctx, chosen, func(ctx context.Context, p chosenProgram) error {
		askedBefore := u.restartsAsked
		if err := u.updateProgram(ctx, p); err != nil {
			u.printLine("%s was not updated: %v.", p.packageName(), err)
			return fmt.Errorf("update %s: %w", p.packageName(), err)
		}
		p.needsRestart = u.restartsAsked > askedBefore
		updated = append(updated, p)
		return nil
	})

	if manager == winpkg.Winget && len(updated) > 0 {
		err = errors.Join(err, u.confirmWinget(context.WithoutCancel(ctx), updated))
	}
	return err
}

func (u *programUpdate) updateProgram(ctx context.Context, p chosenProgram) error {
	switch {
	case p.GetAvailable() == "":
		return errors.New("no source of Chocolatey has it: check them with choco source list, or leave it out with --hold")
	case strings.HasSuffix(p.GetId(), winpkg.Ellipsis):
		return errors.New("winget has cut its ID: update winget, or give the whole ID to --package or --hold")
	case !isPackageID(p.GetId()):
		return errors.New("a job cannot pass this ID on: update it with warren run, and leave it out with --hold")
	}

	// The manager's path is looked up each time, since the manager may have just updated itself.
	program, env, err := u.Find(p.GetManager())
	if err != nil {
		return err
	}
	version := ""
	if p.version != "" {
		version = " --version " + p.version
	}

	u.printLine("Updating %s from %s to %s.", p.packageName(), p.GetInstalled(), cmp.Or(p.version, p.GetAvailable()))
	if p.GetManager() == winpkg.Winget {
		code, err := u.runInstaller(ctx, program, "upgrade --id "+p.GetId()+wingetMatchOptions+version+wingetSilentOptions, env...)
		return u.checkExitCode(program, code, err)
	}

	after, err := u.chocoChange(ctx, program, "upgrade "+p.GetId()+version, p.GetId(), p.GetInstalled())
	if err == nil && after == p.GetInstalled() {
		return errors.New("choco has left it as it was: its output says why")
	}
	return err
}

// confirmWinget asks winget again for the outdated programs, and records the updates that took
// effect. An installer can report success and still leave the old version.
func (u *programUpdate) confirmWinget(ctx context.Context, updated []chosenProgram) (err error) {
	outdated, err := u.Outdated(ctx, winpkg.Winget)
	if err != nil {
		return fmt.Errorf("confirm the updates: %w", err)
	}

	for _, p := range updated {
		isUnchanged := slices.ContainsFunc(outdated, func(o *fleetv1.OutdatedProgram) bool {
			return completeID(o.GetId(), []string{p.GetId()}) == p.GetId() && o.GetInstalled() == p.GetInstalled()
		})
		switch {
		case !isUnchanged:
			u.managerChanges = append(u.managerChanges, change{Name: p.packageName(), Before: p.GetInstalled(), After: cmp.Or(p.version, p.GetAvailable())})
		case p.needsRestart:
			u.printLine("%s keeps its version until the restart.", p.packageName())
		default:
			err = errors.Join(err, fmt.Errorf("update %s: winget still finds version %s: remove that with warren software remove, or leave it out with --hold", p.packageName(), p.GetInstalled()))
		}
	}
	return err
}
