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
	*setup
	// named are the programs of --package. Without any, all outdated programs are updated.
	named []spec
	// seen has the names of --package that a manager has listed.
	seen map[string]bool
}

// applyWithPrograms runs Windows Update, and then updates the programs even if that has failed.
// Both add to w.changes, so the run has one entry in the journal and one reboot.
func (from sources) applyWithPrograms(ctx context.Context, w *windowsUpdate) error {
	before, err := installedPrograms()
	if err != nil {
		return err
	}
	w.before = versions(before)

	updates, programs := splitPrograms(w.request.packages)
	wantsAll := len(w.request.packages) == 0
	w.request.packages = updates
	u := &programUpdate{setup: &setup{run: w.run, sources: from}, named: programs, seen: map[string]bool{}}

	if w.call.Resumed != nil {
		err = w.resume(ctx)
	} else {
		if wantsAll || len(updates) > 0 {
			err = w.apply(ctx)
		}
		if wantsAll || len(programs) > 0 {
			err = errors.Join(err, u.updateAll(ctx))
		}
	}

	changes, unread := u.findChanges()
	w.changes = append(w.changes, changes...)
	u.askForReading()
	return errors.Join(err, unread)
}

// splitPrograms divides the names of --package into those of Windows Update, which are KB numbers
// or the IDs of updates, and those of programs.
func splitPrograms(packages []spec) (updates, programs []spec) {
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

// askForReading has the inventory read the outdated programs again.
func (s *setup) askForReading() {
	_ = os.WriteFile(s.path(inventory.ProgramsJobFile), []byte(time.Now().String()), 0o600) // else its next regular reading follows
}

// updateAll begins with Chocolatey. winget also lists the programs that Chocolatey has installed,
// and would update them behind its back.
func (u *programUpdate) updateAll(ctx context.Context) (err error) {
	missing := 0
	managers := []string{winpkg.Choco, winpkg.Winget}
	for _, manager := range managers {
		if ctx.Err() != nil {
			return errors.Join(err, errStopped)
		}

		outdated, unread := u.Outdated(ctx, manager)
		if errors.Is(unread, winpkg.ErrNotInstalled) {
			missing++
			u.say("This machine has no %s.", manager)
			continue
		}
		if unread != nil {
			err = errors.Join(err, orStopped(ctx, unread))
		}
		err = errors.Join(err, u.updateWith(ctx, manager, u.choosePrograms(outdated)))
	}

	if missing == len(managers) {
		u.say("No program was checked: install winget or Chocolatey.")
	}
	for _, p := range u.named {
		if !u.seen[p.name] {
			u.say("%s is not listed as outdated here: it is current, pinned or not installed.", p.name)
		}
	}
	return err
}

// chosenProgram is an outdated program, and the version to install; empty is the newest.
type chosenProgram struct {
	*fleetv1.OutdatedProgram
	version string
	// needsRestart tells that its installer has asked for one.
	needsRestart bool
}

func (p chosenProgram) packageName() string { return winpkg.PackageName(p.OutdatedProgram) }

// choosePrograms returns the programs that were asked for, and says which of them stay as they are.
func (u *programUpdate) choosePrograms(outdated []*fleetv1.OutdatedProgram) (chosen []chosenProgram) {
	var held, pinned []string
	for _, p := range outdated {
		p.Id = completeID(p.GetId(), slices.Concat(u.request.hold, names(u.named)))
		next := chosenProgram{OutdatedProgram: p}
		matches := func(pattern string) bool { return matchesProgram(pattern, p) }

		i := slices.IndexFunc(names(u.named), matches)
		isNamed := i >= 0
		if isNamed {
			u.seen[u.named[i].name] = true
			next.version = u.named[i].version
		}

		// What winget lists as pinned, it upgrades by name. It does not list what a person has pinned.
		mayUpdate := !p.GetPinned() || isNamed && p.GetManager() == winpkg.Winget
		isRepeated := slices.ContainsFunc(chosen, func(c chosenProgram) bool { return c.GetId() == p.GetId() })
		switch {
		case !isNamed && len(u.named) > 0, isRepeated, next.version == p.GetInstalled():
		case slices.ContainsFunc(u.request.hold, matches):
			held = append(held, next.packageName())
		case !mayUpdate:
			pinned = append(pinned, next.packageName())
		default:
			chosen = append(chosen, next)
		}
	}

	if len(held) > 0 {
		u.say("Held back: %s.", list(held))
	}
	if len(pinned) > 0 {
		u.say("Pinned: %s.", list(pinned))
	}
	return chosen
}

// matchesProgram compares a name or a pattern with a program's ID, with or without its manager.
func matchesProgram(pattern string, p *fleetv1.OutdatedProgram) bool {
	return slices.ContainsFunc([]string{p.GetId(), winpkg.PackageName(p)}, func(name string) bool {
		matches, _ := path.Match(strings.ToLower(pattern), strings.ToLower(name))
		return matches
	})
}

// completeID replaces an ID that winget has cut by the first of the job's names that begins so.
func completeID(id string, known []string) string {
	start, isCut := strings.CutSuffix(id, winpkg.Ellipsis)
	for _, name := range known {
		name = strings.TrimPrefix(name, wingetPrefix)
		if isCut && strings.HasPrefix(strings.ToLower(name), strings.ToLower(start)) {
			return name
		}
	}
	return id
}

// updateWith updates programs of one manager. One that fails holds up no other.
func (u *programUpdate) updateWith(ctx context.Context, manager string, chosen []chosenProgram) error {
	var updated []chosenProgram
	err := each(ctx, chosen, func(ctx context.Context, p chosenProgram) error {
		askedBefore := u.restartsAsked
		if err := u.updateProgram(ctx, p); err != nil {
			u.say("%s was not updated: %v.", p.packageName(), err)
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

	// The manager is looked for each time, since it may have just updated itself.
	program, env, err := u.Find(p.GetManager())
	if err != nil {
		return err
	}
	version := ""
	if p.version != "" {
		version = " --version " + p.version
	}

	u.say("Updating %s from %s to %s.", p.packageName(), p.GetInstalled(), cmp.Or(p.version, p.GetAvailable()))
	if p.GetManager() == winpkg.Winget {
		code, err := u.transact(ctx, program, "upgrade --id "+p.GetId()+wingetQuery+version+wingetSilently, env...)
		return u.judge(program, code, err)
	}

	after, err := u.chocoChange(ctx, program, "upgrade "+p.GetId()+version, p.GetId(), p.GetInstalled())
	if err == nil && after == p.GetInstalled() {
		return errors.New("choco has left it as it was: its output says why")
	}
	return err
}

// confirmWinget asks winget again, since an installer can report success and leave the old version.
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
			u.unlisted = append(u.unlisted, change{Name: p.packageName(), Before: p.GetInstalled(), After: cmp.Or(p.version, p.GetAvailable())})
		case p.needsRestart:
			u.say("%s keeps its version until the restart.", p.packageName())
		default:
			err = errors.Join(err, fmt.Errorf("update %s: winget still finds version %s: remove that with warren software remove, or leave it out with --hold", p.packageName(), p.GetInstalled()))
		}
	}
	return err
}
