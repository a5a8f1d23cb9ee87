package patch

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"warren/fleet/internal/wua"
)

// updateAgent is the part of wua.Agent that jobs need.
type updateAgent interface {
	Missing(ctx context.Context, online bool) ([]wua.Update, error)
	Installed(ctx context.Context, id string) ([]wua.Update, error)
	Download(context.Context, wua.Update) error
	Install(wua.Update) error
	Commit(wua.Update) error
	Uninstall(wua.Update) error
	Busy() bool
	RebootRequired() bool
	Close()
}

// windowsUpdate is a run that installs or removes updates of Windows. It is not a packageManager,
// since Windows has no database that could be compared before and after: an update vanishes from
// the list of installed updates when the next one supersedes it. So updates are installed one by
// one, and each success is recorded as a change.
type windowsUpdate struct {
	*run
	agent   updateAgent
	changes []change
}

// runOnWindows runs the action patch.apply or patch.undo on Windows.
func (r *run) runOnWindows(ctx context.Context, agent updateAgent) error {
	w := &windowsUpdate{run: r, agent: agent}
	work := w.applyUpdates
	switch name := r.call.GetName(); {
	case r.request.updatePrograms:
		work = func(ctx context.Context) error { return r.applyWithPrograms(ctx, w) }
	case r.call.Resumed != nil:
		work = w.recoverChanges
	case name == Undo:
		work = w.undoJob
	}

	return r.changeAndReboot(ctx, func() (rebootRequired bool, _ error) {
		release, err := r.lockOutOtherJobs(ctx)
		if err != nil {
			return false, err
		}
		defer release()

		if err = w.awaitAgent(ctx); err == nil {
			err = work(ctx)
			// Changes are reported only at the end, since a resumed run reports all of them again.
			r.reportChanges(w.changes)
		}
		return agent.RebootRequired() || r.programAwaitsRestart(), err
	})
}

func (w *windowsUpdate) awaitAgent(ctx context.Context) error {
	return w.awaitClear(ctx, func() string {
		if w.agent.Busy() {
			return "Windows is installing updates"
		}
		return ""
	})
}

// applyUpdates searches for updates, downloads the chosen ones, and then installs them.
func (w *windowsUpdate) applyUpdates(ctx context.Context) (err error) {
	if i := slices.IndexFunc(w.request.packages, func(p packageSpec) bool { return p.version != "" }); i >= 0 {
		return fmt.Errorf("the updates of Windows have no versions: write %s alone", w.request.packages[i].name)
	}

	missing, err := w.agent.Missing(ctx, true)
	if err != nil {
		return errOrStopped(ctx, fmt.Errorf("search for updates: %w", err))
	}

	chosen, err := w.chooseUpdates(missing)
	var downloaded []wua.Update
	for _, u := range chosen {
		w.printLine("Downloading %s.", u.Title)
		switch downloadErr := w.agent.Download(ctx, u); {
		case ctx.Err() != nil:
			return errors.Join(err, errStopped)
		case downloadErr != nil:
			err = errors.Join(err, fmt.Errorf("download %s: %w", u.Name(), downloadErr))
		default:
			downloaded = append(downloaded, u)
		}
	}

	err = errors.Join(err, w.installOrRemove(ctx, downloaded, false))
	return errors.Join(err, w.commitStaged(downloaded))
}

// maxDownloads limits how often one update is downloaded in a run.
const maxDownloads = 4

// installUpdate installs one update. Each time that the update asks for another download, it
// searches, downloads and installs again.
func (w *windowsUpdate) installUpdate(ctx context.Context, u wua.Update) error {
	for downloads := 1; ; downloads++ {
		err := w.agent.Install(u)
		if !errors.Is(err, wua.ErrDownloadAgain) || downloads == maxDownloads {
			return err
		}

		w.printLine("Downloading more of %s.", u.Title)
		if _, err = w.agent.Missing(ctx, true); err == nil {
			err = w.agent.Download(ctx, u)
		}
		if err != nil || ctx.Err() != nil {
			return errOrStopped(ctx, err)
		}
	}
}

// commitStaged makes the next reboot finish a feature update or a preview that the run has
// installed. It does so even if the run has failed or will not reboot, since anybody may reboot the
// machine next.
func (w *windowsUpdate) commitStaged(tried []wua.Update) error {
	// Keep the optional and feature updates that this run has installed. IsPending is true for the
	// other, ordinary updates.
	staged := slices.DeleteFunc(tried, func(u wua.Update) bool {
		return u.IsPending() || !slices.ContainsFunc(w.changes, func(c change) bool { return c.Update == u.ID })
	})
	// Commit the feature update if there is one, and otherwise the first of these updates, but only
	// if a reboot is required.
	featureIndex := slices.IndexFunc(staged, wua.Update.IsFeature)
	if len(staged) == 0 || featureIndex < 0 && !w.agent.RebootRequired() {
		return nil
	}

	u := staged[max(featureIndex, 0)]
	if err := w.agent.Commit(u); err != nil {
		return fmt.Errorf("%s is staged, but a reboot may not finish it: reboot, and run the job again: %w", u.Name(), err)
	}
	return nil
}

// errOrStopped returns errStopped if ctx has ended, and otherwise err.
func errOrStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errStopped
	}
	return err
}

// chooseUpdates returns the missing updates that the request asks for. The error lists those that
// it asks for, but that cannot be installed.
func (w *windowsUpdate) chooseUpdates(missing []wua.Update) (chosen []wua.Update, err error) {
	matchesName := func(u wua.Update, pattern string) bool {
		ok, _ := path.Match(strings.ToUpper(pattern), strings.ToUpper(u.Name()))
		return ok
	}

	// Windows allows one commit before each reboot. A staged preview or feature update has already
	// used it.
	committedIndex := slices.IndexFunc(missing, func(u wua.Update) bool { return u.Staged && (u.Optional || u.IsFeature()) })
	var held, optional []string
	for _, u := range missing {
		isNamed := slices.ContainsFunc(w.request.packages, func(p packageSpec) bool { return matchesName(u, p.name) })
		// Silently skip an update that is already staged, or that the request leaves out. IsPending
		// is false for optional and feature updates, which are installed only if the request names
		// them.
		switch {
		case u.Staged, !isNamed && len(w.request.packages) > 0, w.request.securityOnly && !u.IsSecurity():
		case !isNamed && !u.IsPending():
			optional = append(optional, fmt.Sprintf("%s (%s)", u.Name(), u.Title))
		case slices.ContainsFunc(w.request.holdPatterns, func(pattern string) bool { return matchesName(u, pattern) }):
			held = append(held, u.Name())
		case !u.IsPending() && committedIndex >= 0:
			err = errors.Join(err, fmt.Errorf("%s cannot be installed while %s waits for a reboot: warren reboot does that", u.Name(), missing[committedIndex].Name()))
		case u.NeedsLicence && !isNamed:
			err = errors.Join(err, fmt.Errorf("%s has licence terms: accept them by naming it with --package, or leave it out with --hold", u.Name()))
		default:
			chosen = append(chosen, u)
		}
	}

	for _, p := range w.request.packages {
		if !slices.ContainsFunc(missing, func(u wua.Update) bool { return matchesName(u, p.name) && !u.Staged }) {
			w.printLine("%s does not wait here.", p.name)
		}
	}
	if slices.ContainsFunc(w.request.packages, hasManagerPrefix) {
		w.printLine("Programs are updated only with --programs.")
	}
	if len(held) > 0 {
		w.printLine("Held back: %s.", shortList(held))
	}
	if len(optional) > 0 {
		w.printLine("Installed only if --package names them: %s.", shortList(optional))
	}
	return chosen, err
}

// installOrRemove installs the updates, or removes them if remove is true. It stops only between
// two updates, and goes on with the others if one fails.
func (w *windowsUpdate) installOrRemove(ctx context.Context, updates []wua.Update, remove bool) (err error) {
	verb := "Installing"
	changeUpdate := func(u wua.Update) error { return w.installUpdate(ctx, u) }
	if remove {
		verb = "Removing"
		changeUpdate = w.agent.Uninstall
	}

	for _, u := range updates {
		c := change{Name: u.Name(), After: u.Title, Update: u.ID}
		if remove {
			c.Before = c.After
			c.After = ""
		}
		w.planned = append(w.planned, c)
		if u.IsSecurity() && !remove {
			w.securityUpdates = append(w.securityUpdates, c.Name)
		}
	}

	for i, u := range updates {
		if waitErr := w.awaitAgent(ctx); waitErr != nil || ctx.Err() != nil {
			return errors.Join(err, errOrStopped(ctx, waitErr))
		}
		if journalErr := w.beginJournalEntry(); journalErr != nil {
			return journalErr
		}
		w.printLine("%s %s.", verb, u.Title)
		if updateErr := changeUpdate(u); updateErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", u.Name(), updateErr))
			continue
		}
		w.changes = append(w.changes, w.planned[i])
	}
	return err
}

// recoverChanges finds out which of the planned changes were made before the machine went down. It
// always returns errInterrupted.
func (w *windowsUpdate) recoverChanges(ctx context.Context) error {
	w.run.restoreFromJournal()
	for _, c := range w.planned {
		found, err := w.agent.Installed(ctx, c.Update)
		if err != nil {
			w.inJournal = false // Leave the journal's entry open, which marks its changes as unknown.
			return errors.Join(errInterrupted, err)
		}
		// A change was made if an update that was to be installed is now there, or one that was to
		// be removed is gone.
		if (len(found) > 0) == (c.After != "") {
			w.changes = append(w.changes, c)
		}
	}
	return errInterrupted
}

// undoJob removes the updates that a job has installed, newest first.
func (w *windowsUpdate) undoJob(ctx context.Context) (err error) {
	e, err := w.findEntryToUndo()
	if e == nil {
		return err
	}
	if e.Action == Install || e.Action == Remove {
		return fmt.Errorf("job %.8s changed programs, whose installers Windows does not keep: use warren software install or remove", e.Job)
	}

	var removable []wua.Update
	var programs []string
	for _, c := range slices.Backward(e.Changes) {
		// A change without an update's ID is that of a program.
		if c.Update == "" {
			programs = append(programs, c.Name)
			continue
		}
		switch found, searchErr := w.agent.Installed(ctx, c.Update); {
		case searchErr != nil:
			return errOrStopped(ctx, searchErr)
		case c.After == "":
			return fmt.Errorf("job %.8s removed updates: warren patches apply installs them again", e.Job)
		case len(found) == 0 && w.agent.RebootRequired():
			return errors.New("updates wait for a reboot, and cannot be removed before it: warren reboot does that")
		case len(found) == 0:
			w.printLine("%s is no longer installed, or a later update has replaced it.", c.Name)
		case !found[0].Removable:
			err = errors.Join(err, fmt.Errorf("%s cannot be removed through Windows Update: "+
				"if dism /online /get-packages lists it, remove it with warren run and dism /online /remove-package", c.Name))
		default:
			removable = append(removable, found[0])
		}
	}

	if len(programs) > 0 {
		err = errors.Join(err, fmt.Errorf("programs are not undone (%s): install the versions that warren patches log lists with warren software install", shortList(programs)))
	}
	return errors.Join(err, w.installOrRemove(ctx, removable, true))
}
