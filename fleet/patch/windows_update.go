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

// updateAgent is what jobs need of a wua.Agent.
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

// windowsUpdate is a run on Windows. It is no manager, since Windows has no database
// to compare: an update vanishes from it when the next one supersedes it. So updates
// are installed one by one, and each result is a change.
type windowsUpdate struct {
	*run
	agent   updateAgent
	changes []change
}

// onWindows does what an action's name says.
func (r *run) onWindows(ctx context.Context, agent updateAgent) error {
	w := &windowsUpdate{run: r, agent: agent}
	work := w.apply
	switch name := r.call.GetName(); {
	case r.request.updatePrograms:
		work = func(ctx context.Context) error { return r.withPrograms(ctx, w) }
	case r.call.Resumed != nil:
		work = w.resume
	case name == Undo:
		work = w.undo
	}
	return r.do(ctx, func() (rebootRequired bool, _ error) {
		release, err := r.takeTurn(ctx)
		if err != nil {
			return false, err
		}
		defer release()
		if err = w.awaitAgent(ctx); err == nil {
			err = work(ctx)
			r.reportAll(w.changes) // at the end, since a run that is resumed tells them all
		}
		return agent.RebootRequired() || r.programAwaitsRestart(), err
	})
}

func (w *windowsUpdate) awaitAgent(ctx context.Context) error {
	return w.await(ctx, func() string {
		if w.agent.Busy() {
			return "Windows is installing updates"
		}
		return ""
	})
}

func (w *windowsUpdate) apply(ctx context.Context) (err error) {
	if i := slices.IndexFunc(w.request.packages, func(p spec) bool { return p.version != "" }); i >= 0 {
		return fmt.Errorf("the updates of Windows have no versions: write %s alone", w.request.packages[i].name)
	}
	missing, err := w.agent.Missing(ctx, true)
	if err != nil {
		return orStopped(ctx, fmt.Errorf("search for updates: %w", err))
	}
	chosen, err := w.choose(missing)
	var fetched []wua.Update
	for _, u := range chosen {
		w.say("Downloading %s.", u.Title)
		switch failed := w.agent.Download(ctx, u); {
		case ctx.Err() != nil:
			return errors.Join(err, errStopped)
		case failed != nil:
			err = errors.Join(err, fmt.Errorf("download %s: %w", u.Name(), failed))
		default:
			fetched = append(fetched, u)
		}
	}
	err = errors.Join(err, w.transact(ctx, fetched, false))
	return errors.Join(err, w.commit(fetched))
}

// maxDownloads bounds how often one update is downloaded in a run.
const maxDownloads = 4

// install searches and downloads again for as long as the update asks for that.
func (w *windowsUpdate) install(ctx context.Context, u wua.Update) error {
	for downloads := 1; ; downloads++ {
		err := w.agent.Install(u)
		if !errors.Is(err, wua.ErrDownloadAgain) || downloads == maxDownloads {
			return err
		}
		w.say("Downloading more of %s.", u.Title)
		if _, err = w.agent.Missing(ctx, true); err == nil {
			err = w.agent.Download(ctx, u)
		}
		if err != nil || ctx.Err() != nil {
			return orStopped(ctx, err)
		}
	}
}

// commit finalizes a feature update or a preview that the run has installed. It does so
// also if the run fails or does not reboot, since anybody may reboot next.
func (w *windowsUpdate) commit(tried []wua.Update) error {
	staged := slices.DeleteFunc(tried, func(u wua.Update) bool {
		return u.Waits() || !slices.ContainsFunc(w.changes, func(c change) bool { return c.Update == u.ID })
	})
	feature := slices.IndexFunc(staged, wua.Update.Feature)
	if len(staged) == 0 || feature < 0 && !w.agent.RebootRequired() {
		return nil
	}
	u := staged[max(feature, 0)]
	if err := w.agent.Commit(u); err != nil {
		return fmt.Errorf("%s is staged, but a reboot may not finish it: reboot, and run the job again: %w", u.Name(), err)
	}
	return nil
}

func orStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errStopped
	}
	return err
}

// choose returns the updates that were asked for. The error is about those left out.
func (w *windowsUpdate) choose(missing []wua.Update) (chosen []wua.Update, err error) {
	is := func(u wua.Update, pattern string) bool {
		matches, _ := path.Match(strings.ToUpper(pattern), strings.ToUpper(u.Name()))
		return matches
	}
	// Windows takes one commit before a reboot, and this one has had it.
	committed := slices.IndexFunc(missing, func(u wua.Update) bool { return u.Staged && (u.Optional || u.Feature()) })
	var held, optional []string
	for _, u := range missing {
		named := slices.ContainsFunc(w.request.packages, func(p spec) bool { return is(u, p.name) })
		switch {
		case u.Staged, !named && len(w.request.packages) > 0, w.request.security && !u.Security():
		case !named && !u.Waits():
			optional = append(optional, fmt.Sprintf("%s (%s)", u.Name(), u.Title))
		case slices.ContainsFunc(w.request.hold, func(pattern string) bool { return is(u, pattern) }):
			held = append(held, u.Name())
		case !u.Waits() && committed >= 0:
			err = errors.Join(err, fmt.Errorf("%s cannot be installed while %s waits for a reboot: warren reboot does that", u.Name(), missing[committed].Name()))
		case u.Licensed && !named:
			err = errors.Join(err, fmt.Errorf("%s has licence terms: accept them by naming it with --package, or leave it out with --hold", u.Name()))
		default:
			chosen = append(chosen, u)
		}
	}
	for _, p := range w.request.packages {
		if !slices.ContainsFunc(missing, func(u wua.Update) bool { return is(u, p.name) && !u.Staged }) {
			w.say("%s does not wait here.", p.name)
		}
	}
	if slices.ContainsFunc(w.request.packages, namesManager) {
		w.say("Programs are updated only with --programs.")
	}
	if len(held) > 0 {
		w.say("Held back: %s.", list(held))
	}
	if len(optional) > 0 {
		w.say("Installed only if --package names them: %s.", list(optional))
	}
	return chosen, err
}

// transact stops only between two updates. One that fails holds up no other.
func (w *windowsUpdate) transact(ctx context.Context, updates []wua.Update, remove bool) (err error) {
	verb := "Installing"
	do := func(u wua.Update) error { return w.install(ctx, u) }
	if remove {
		verb = "Removing"
		do = w.agent.Uninstall
	}
	for _, u := range updates {
		c := change{Name: u.Name(), After: u.Title, Update: u.ID}
		if remove {
			c.Before = c.After
			c.After = ""
		}
		w.planned = append(w.planned, c)
		if u.Security() && !remove {
			w.security = append(w.security, c.Name)
		}
	}
	for i, u := range updates {
		if failed := w.awaitAgent(ctx); failed != nil || ctx.Err() != nil {
			return errors.Join(err, orStopped(ctx, failed))
		}
		if failed := w.begin(); failed != nil {
			return failed
		}
		w.say("%s %s.", verb, u.Title)
		if failed := do(u); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", u.Name(), failed))
			continue
		}
		w.changes = append(w.changes, w.planned[i])
	}
	return err
}

// resume tells which of the planned changes were made before the machine went down.
func (w *windowsUpdate) resume(ctx context.Context) error {
	w.run.resume()
	for _, c := range w.planned {
		found, err := w.agent.Installed(ctx, c.Update)
		if err != nil {
			w.begun = false // its entry stays open, as that of a run whose changes are unknown
			return errors.Join(errInterrupted, err)
		}
		if (len(found) > 0) == (c.After != "") {
			w.changes = append(w.changes, c)
		}
	}
	return errInterrupted
}

func (w *windowsUpdate) undo(ctx context.Context) (err error) {
	e, err := w.undoable()
	if e == nil {
		return err
	}
	if e.Action == Install || e.Action == Remove {
		return fmt.Errorf("job %.8s changed programs, whose installers Windows does not keep: use warren software install or remove", e.Job)
	}
	var removable []wua.Update
	var programs []string
	for _, c := range slices.Backward(e.Changes) {
		if c.Update == "" {
			programs = append(programs, c.Name)
			continue
		}
		switch found, failed := w.agent.Installed(ctx, c.Update); {
		case failed != nil:
			return orStopped(ctx, failed)
		case c.After == "":
			return fmt.Errorf("job %.8s removed updates: warren patches apply installs them again", e.Job)
		case len(found) == 0 && w.agent.RebootRequired():
			return errors.New("updates wait for a reboot, and cannot be removed before it: warren reboot does that")
		case len(found) == 0:
			w.say("%s is no longer installed, or a later update has replaced it.", c.Name)
		case !found[0].Removable:
			err = errors.Join(err, fmt.Errorf("%s cannot be removed through Windows Update: "+
				"if dism /online /get-packages lists it, remove it with warren run and dism /online /remove-package", c.Name))
		default:
			removable = append(removable, found[0])
		}
	}
	if len(programs) > 0 {
		err = errors.Join(err, fmt.Errorf("programs are not undone (%s): install the versions that warren patches log lists with warren software install", list(programs)))
	}
	return errors.Join(err, w.transact(ctx, removable, true))
}
