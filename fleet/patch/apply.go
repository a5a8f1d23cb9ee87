package patch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/exitcode"
	"warren/fleet/posture"
)

// applyUpdates is the action patch.apply on Linux.
func (r *run) applyUpdates(ctx context.Context) error {
	switch name := r.software.Manager(); {
	case r.request.securityOnly && (name == "apk" || name == "pacman"):
		return fmt.Errorf("%s does not tell security updates apart: apply all updates, without --security", name)
	case len(r.request.packages) > 0 && name == "pacman":
		return errors.New("upgrading single packages can break Arch Linux: apply all updates, without --package")
	}

	// One repository that is down must not block the updates from the others.
	refreshErr := r.manager.refreshLists(ctx)
	if ctx.Err() != nil {
		return refreshErr
	}
	if refreshErr != nil {
		refreshErr = fmt.Errorf("not all package lists were refreshed, so updates may be missing: %w", refreshErr)
	}

	// Old kernels are removed twice: first to make room for a new kernel, and again once the new
	// kernel has superseded another one.
	if err := r.removeOldKernels(ctx); err != nil {
		r.printLine("%v", err)
	}
	updates, err := r.software.Updates(ctx)
	if err == nil {
		err = r.upgradeChosen(ctx, updates.GetPackages())
	}
	if err == nil {
		err = r.removeOldKernels(ctx)
	}

	if r.request.securityOnly && updates.GetSecurityUnknown() {
		err = errors.Join(err, fmt.Errorf("security updates cannot be identified for certain, since %s: apply all updates, without --security", updates.GetSecurityReason()))
	}
	if staleReason := posture.StaleListsReason(updates, time.Now()); staleReason != "" && refreshErr == nil {
		r.printLine("More updates may be waiting: %s.", staleReason)
	}
	return errors.Join(err, refreshErr)
}

// findDeadSources refreshes each repository separately to find out which are down. It does so only
// if refreshErr, the result of refreshing all at once, is not nil.
func (r *run) findDeadSources(ctx context.Context, refreshErr error, refreshCommand func(repository string) []string) error {
	if refreshErr == nil || ctx.Err() != nil {
		return refreshErr
	}

	all, err := r.software.Repositories(ctx)
	if err != nil || len(all) == 0 {
		return errors.Join(refreshErr, err)
	}

	for _, repository := range all {
		// A positive exit code means that the refresh ran and failed. Any other error, such as a
		// stopped job, says nothing about the repository.
		switch err := r.runDownload(ctx, refreshCommand(repository)...); {
		case err == nil:
			r.liveSources = append(r.liveSources, repository)
		case exitcode.Of(err) > 0:
			r.deadSources = append(r.deadSources, repository)
		default:
			return err
		}
	}
	return r.deadSourcesError(nil)
}

// deadSourcesError returns an error that names the dead sources, or fallback if none is known.
func (r *run) deadSourcesError(fallback error) error {
	if len(r.deadSources) == 0 {
		return fallback
	}
	return fmt.Errorf("%s could not fetch the list of %s (its output says why): repair or disable that source", r.software.Manager(), shortList(r.deadSources))
}

// upgradeChosen installs the pending updates that the request asks for, and reports those that the
// package manager has kept back.
func (r *run) upgradeChosen(ctx context.Context, pending []*fleetv1.PendingUpdate) error {
	chosen, held := r.chooseUpdates(pending)
	if len(held) > 0 {
		r.printLine("Held back: %s.", shortList(packageNames(held)))
	}
	if len(chosen) == 0 {
		return nil
	}

	// A nil list makes the package manager upgrade everything.
	only := chosen
	if !r.request.securityOnly && len(r.request.packages) == 0 {
		only = nil
	}
	if err := r.manager.upgradePackages(ctx, only, held); err != nil {
		return err
	}

	after, err := r.software.Installed(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	// Drop the packages that were upgraded, which leaves those that were kept back.
	keptBack := slices.DeleteFunc(chosen, func(p packageSpec) bool {
		// A package without a named version counts as upgraded if it has changed at all. It may be
		// gone, because another package has replaced it.
		hasWantedVersion := p.version != "" && p.isInstalledIn(after)
		return hasWantedVersion || p.version == "" && (after[p.name] != r.before[p.name])
	})

	keptBackList := shortList(formatSpecs(keptBack, "="))
	// A package that was kept back is an error, unless the request names no packages and holds
	// some. A held package may then be the cause.
	switch {
	case len(keptBack) == 0:
	case len(r.request.packages) > 0:
		return fmt.Errorf("%s did not install %s: its output says why", r.software.Manager(), keptBackList)
	case len(held) > 0:
		r.printLine("Kept back too: %s.", keptBackList)
	case len(r.deadSources) > 0:
		return fmt.Errorf("%s kept back %s, for lack of a source that answers or because other packages are in the way", r.software.Manager(), keptBackList)
	default:
		return fmt.Errorf("%s kept back %s, as it does where other packages are in the way: name each with --package, or with --hold", r.software.Manager(), keptBackList)
	}
	return nil
}

// chooseUpdates returns the updates that the request asks for, and the held packages with their
// installed versions. It also fills r.securityUpdates.
func (r *run) chooseUpdates(pending []*fleetv1.PendingUpdate) (chosen, held []packageSpec) {
	// The wanted packages are those that the request names, or else all that have a pending update.
	wanted := r.request.packages
	isPending := map[string]bool{}
	for _, u := range pending {
		isPending[u.GetName()] = true
		if u.GetSecurity() {
			r.securityUpdates = append(r.securityUpdates, u.GetName())
		}
		if r.request.isHeld(u.GetName()) {
			held = append(held, packageSpec{u.GetName(), u.GetInstalled()})
		}
		if len(r.request.packages) == 0 {
			wanted = append(wanted, packageSpec{name: u.GetName()})
		}
	}

	for _, p := range wanted {
		// Skip a package that is held, or that has no security update if only those are wanted.
		// Choose an installed package if it has a pending update or, where a version is named, if
		// it lacks that version.
		switch {
		case r.request.isHeld(p.name), r.request.securityOnly && !slices.Contains(r.securityUpdates, p.name):
		case r.before[p.name] == "":
			r.printLine("%s is not installed here.", p.name)
		case p.version == "" && isPending[p.name], p.version != "" && !p.isInstalledIn(r.before):
			chosen = append(chosen, p)
		}
	}
	return chosen, held
}

// checkHeldUnchanged fails if a held package is among the names that a transaction would change.
func checkHeldUnchanged(held []packageSpec, changing []string) error {
	for _, p := range held {
		if slices.Contains(changing, p.name) {
			return fmt.Errorf("other updates need a newer %s, which is held: hold those too, or release it", p.name)
		}
	}
	return nil
}
