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

func (r *run) apply(ctx context.Context) error {
	switch name := r.software.Manager(); {
	case r.request.security && (name == "apk" || name == "pacman"):
		return fmt.Errorf("%s does not tell security updates apart: apply all updates, without --security", name)
	case len(r.request.packages) > 0 && name == "pacman":
		return errors.New("upgrading single packages can break Arch Linux: apply all updates, without --package")
	}
	// One repository that is down must not keep the updates of the others away.
	stale := r.manager.refresh(ctx)
	if ctx.Err() != nil {
		return stale
	}
	if stale != nil {
		stale = fmt.Errorf("not all package lists were refreshed, so updates may be missing: %w", stale)
	}
	// Kernels go first to make room for a new one, and again once that has superseded another.
	if err := r.removeOldKernels(ctx); err != nil {
		r.say("%v", err)
	}
	updates, err := r.software.Updates(ctx)
	if err == nil {
		err = r.upgrade(ctx, updates.GetPackages())
	}
	if err == nil {
		err = r.removeOldKernels(ctx)
	}
	if r.request.security && updates.GetSecurityUnknown() {
		err = errors.Join(err, fmt.Errorf("security updates cannot be identified for certain, since %s: apply all updates, without --security", updates.GetSecurityReason()))
	}
	if old := posture.OldLists(updates, time.Now()); old != "" && stale == nil {
		r.say("More updates may be waiting: %s.", old)
	}
	return errors.Join(err, stale)
}

// refreshEach finds the dead repositories after a refresh of all has failed.
func (r *run) refreshEach(ctx context.Context, failed error, command func(repository string) []string) error {
	if failed == nil || ctx.Err() != nil {
		return failed
	}
	all, err := r.software.Repositories(ctx)
	if err != nil || len(all) == 0 {
		return errors.Join(failed, err)
	}
	for _, repository := range all {
		switch err := r.fetch(ctx, command(repository)...); {
		case err == nil:
			r.live = append(r.live, repository)
		case exitcode.Of(err) > 0:
			r.dead = append(r.dead, repository)
		default:
			return err
		}
	}
	return r.unfetched(nil)
}

// unfetched is an error that names the dead sources, or fallback if none is known.
func (r *run) unfetched(fallback error) error {
	if len(r.dead) == 0 {
		return fallback
	}
	return fmt.Errorf("%s could not fetch the list of %s (its output says why): repair or disable that source", r.software.Manager(), list(r.dead))
}

func (r *run) upgrade(ctx context.Context, pending []*fleetv1.PendingUpdate) error {
	chosen, held := r.choose(pending)
	if len(held) > 0 {
		r.say("Held back: %s.", list(names(held)))
	}
	if len(chosen) == 0 {
		return nil
	}
	only := chosen
	if !r.request.security && len(r.request.packages) == 0 {
		only = nil
	}
	if err := r.manager.upgrade(ctx, only, held); err != nil {
		return err
	}
	after, err := r.software.Installed(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(chosen, func(p spec) bool {
		// A package that another has replaced is gone.
		hasWantedVersion := p.version != "" && p.in(after)
		return hasWantedVersion || p.version == "" && (after[p.name] != r.before[p.name])
	})
	left := list(words(kept, "="))
	switch {
	case len(kept) == 0:
	case len(r.request.packages) > 0:
		return fmt.Errorf("%s did not install %s: its output says why", r.software.Manager(), left)
	case len(held) > 0:
		r.say("Kept back too: %s.", left)
	case len(r.dead) > 0:
		return fmt.Errorf("%s kept back %s, for lack of a source that answers or because other packages are in the way", r.software.Manager(), left)
	default:
		return fmt.Errorf("%s kept back %s, as it does where other packages are in the way: name each with --package, or with --hold", r.software.Manager(), left)
	}
	return nil
}

// choose returns the updates that were asked for, and the held packages in the
// versions that they keep.
func (r *run) choose(pending []*fleetv1.PendingUpdate) (chosen, held []spec) {
	wanted := r.request.packages
	waits := map[string]bool{}
	for _, u := range pending {
		waits[u.GetName()] = true
		if u.GetSecurity() {
			r.security = append(r.security, u.GetName())
		}
		if r.request.holds(u.GetName()) {
			held = append(held, spec{u.GetName(), u.GetInstalled()})
		}
		if len(r.request.packages) == 0 {
			wanted = append(wanted, spec{name: u.GetName()})
		}
	}
	for _, p := range wanted {
		switch {
		case r.request.holds(p.name), r.request.security && !slices.Contains(r.security, p.name):
		case r.before[p.name] == "":
			r.say("%s is not installed here.", p.name)
		case p.version == "" && waits[p.name], p.version != "" && !p.in(r.before):
			chosen = append(chosen, p)
		}
	}
	return chosen, held
}

// spares refuses a transaction that would change a held package.
func spares(held []spec, changing []string) error {
	for _, p := range held {
		if slices.Contains(changing, p.name) {
			return fmt.Errorf("other updates need a newer %s, which is held: hold those too, or release it", p.name)
		}
	}
	return nil
}
