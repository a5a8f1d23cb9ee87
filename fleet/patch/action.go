package patch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/inventory"
	"warren/fleet/job"
)

// The names of the actions.
const (
	Apply   = "patch.apply"
	Undo    = "patch.undo"
	Install = "software.install"
	Remove  = "software.remove"
)

// Actions returns the actions that change or search this machine's packages.
func Actions() []job.Action {
	h := thisHost()
	h.lockWait = 10 * time.Minute
	h.reboot = reboot
	h.job = os.Getenv("WARREN_JOB")
	return h.actions()
}

func (h host) actions() []job.Action {
	define := func(name string, parse func(*jobv1.Action) (request, error), work func(*run, context.Context) error) job.Action {
		return job.Action{
			Name: name,
			Check: func(a *jobv1.Action) error {
				_, err := parse(a)
				return err
			},
			Do: func(ctx context.Context, c job.Call) error {
				req, err := parse(c.Action)
				if err != nil {
					return err
				}
				r := &run{host: h, request: req, call: c}
				if h.programs != nil && (name == Install || name == Remove) {
					return h.programs(ctx, r)
				}
				if agent := newAgent(); agent != nil {
					defer agent.Close()
					return r.onWindows(ctx, agent)
				}
				return r.withManager(ctx, work)
			},
		}
	}
	return []job.Action{
		define(Apply, parseApply, (*run).apply), define(Undo, parseUndo, (*run).undo),
		define(Install, parseInstall, (*run).install), define(Remove, parseRemove, (*run).remove),
		h.searchAction(),
	}
}

// manager changes packages. Each method asks no question, and changes the machine
// only through run.transact.
type manager interface {
	// locks are held while another program uses the package manager.
	locks() []lock
	// repair finishes a transaction that was interrupted, if there is one.
	repair(context.Context) error
	// refresh fetches the lists of all sources that answer, and notes the others in dead.
	refresh(context.Context) error
	// upgrade brings only those up to date, or all if there are none, and leaves the
	// held ones as they are.
	upgrade(ctx context.Context, only, held []spec) error
	// install may go to an older version where one is named.
	install(context.Context, []spec) error
	// remove refuses if other packages would have to go too.
	remove(context.Context, []spec) error
	// revert installs earlier versions, and removes what came with the later ones.
	revert(ctx context.Context, earlier, added []spec) error
}

// run is one attempt at an action.
type run struct {
	host
	request  request
	call     job.Call
	software inventory.Software
	manager  manager
	// before is what was installed when the run began.
	before map[string]string
	// security are the packages for which a security update was waiting.
	security []string
	// dead are the package sources that could not be refreshed, as far as they are known,
	// and live the other repositories of dnf or zypper.
	dead, live []string
	// planned are the changes that a run on Windows has set out to make.
	planned []change
	// begun tells that the journal has an entry for this run.
	begun bool
}

// inTransaction is the checkpoint of a run that has begun to change packages.
const inTransaction = "transaction"

var errInterrupted = errors.New("the job was interrupted, as by a loss of power: run it again")

// withManager does work with the machine's package manager.
func (r *run) withManager(ctx context.Context, work func(*run, context.Context) error) error {
	const onlyWindows = `%s is for Windows: select only Windows machines, with 'device.os.name == "windows"'`
	if r.request.updatePrograms && !r.leaveOutPrograms() {
		return nil
	}
	for _, p := range r.request.packages {
		if namesManager(p) {
			return fmt.Errorf(onlyWindows, p.name)
		}
	}
	switch {
	case len(r.request.installers) > 0:
		return fmt.Errorf(onlyWindows, "an MSI")
	case len(r.request.programs) > 0:
		return fmt.Errorf("%.80q is not a package on this machine, which does not run Windows: use a name such as nginx", r.request.programs[0])
	}
	return r.do(ctx, func() (rebootRequired bool, _ error) {
		r.software = inventory.Host{Root: r.root, Command: r.command}.Software()
		r.manager = map[string]manager{"apt": apt{r}, "dnf": dnf{r}, "zypper": zypper{r}, "apk": apk{r}, "pacman": pacman{r}}[r.software.Manager()]
		if r.call.Resumed != nil {
			r.resume()
			work = func(*run, context.Context) error { return errInterrupted }
		}
		err := r.change(ctx, work)
		return err == nil && r.rebootRequired(ctx), err
	})
}

// do makes the changes, and sees to the reboot after them.
func (r *run) do(ctx context.Context, change func() (rebootRequired bool, _ error)) error {
	if r.call.Resumed != nil && string(r.call.Resumed) != inTransaction {
		return r.reboot(ctx, r.call, r.request.notice) // the checkpoint is the reboot's
	}
	if !r.privileged {
		return errors.New("only root can change packages: run the job with --user root")
	}
	switch required, err := change(); {
	case err != nil:
		return err
	case required && r.request.reboot && ctx.Err() != nil:
		return errors.New("the job was stopped before the reboot that this machine needs: warren reboot does that")
	case required && r.request.reboot:
		return r.reboot(ctx, r.call, r.request.notice)
	case required:
		r.say("This machine needs a reboot.")
	}
	return nil
}

// change does the work alone, and reports what differs afterwards even if it fails.
func (r *run) change(ctx context.Context, work func(*run, context.Context) error) (err error) {
	release, err := r.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer release()
	if err := r.awaitLocks(ctx); err != nil {
		return err
	}
	if r.before == nil {
		if r.before, err = r.software.Installed(ctx); err != nil {
			return err
		}
	}
	// The work may be the cure: it may remove or replace a package that is broken.
	broken := r.manager.repair(ctx)
	if broken != nil {
		r.say("%v", broken)
	}
	if err = work(r, ctx); err == nil && broken != nil {
		err = r.manager.repair(ctx)
	}
	return errors.Join(err, r.compare(context.WithoutCancel(ctx)))
}

func (r *run) compare(ctx context.Context) error {
	after, err := r.software.Installed(ctx)
	if err != nil {
		return fmt.Errorf("read what has changed: %w", err)
	}
	r.reportAll(r.changesTo(after))
	return nil
}

// changesTo returns what differs from the beginning of the run.
func (r *run) changesTo(after map[string]string) (changes []change) {
	all := maps.Clone(after)
	maps.Copy(all, r.before)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if c := (change{Name: name, Before: r.before[name], After: after[name]}); c.Before != c.After {
			changes = append(changes, c)
		}
	}
	return changes
}

func (r *run) reportAll(changes []change) {
	for _, c := range changes {
		r.report(c)
	}
	r.keep(changes)
}

func (r *run) report(c change) {
	r.call.Changed(&jobv1.Change{Kind: "package", Subject: c.Name, Before: c.Before, After: c.After, Security: slices.Contains(r.security, c.Name)})
	r.say("%s", c)
}

// keep records all of a run's changes for undo.
func (r *run) keep(changes []change) {
	if len(changes) == 0 {
		r.say("No package has changed.")
	}
	if err := r.record(changes, time.Now()); err != nil {
		r.say("These changes cannot be undone, since they were not recorded: %v", err)
	}
}

func (r *run) rebootRequired(ctx context.Context) bool {
	d, isDnf := r.manager.(dnf)
	return r.software.RebootRequired() || r.request.reboot && isDnf && d.needsRestarting(ctx)
}

// removable refuses the packages without which the machine or warren would not run.
func (r *run) removable(packages []spec) error {
	release, _ := os.ReadFile(r.path("/proc/sys/kernel/osrelease"))
	running := strings.TrimSpace(string(release))
	for _, p := range packages {
		switch isKernel := strings.HasPrefix(p.name, "kernel") && p.version != ""; {
		case running != "" && strings.Contains(p.name, running), isKernel && strings.HasPrefix(running, p.version):
			return fmt.Errorf("%s belongs to the running kernel: boot another kernel before it is removed", p)
		case !isKernel && essential(p.name):
			return essentialError(p.name)
		}
	}
	return nil
}

// missing divides packages into the uninstalled and the installed ones.
func (r *run) missing(ctx context.Context, packages []spec) (missing, present []spec, err error) {
	installed, err := r.software.Installed(context.WithoutCancel(ctx))
	for _, p := range packages {
		if p.in(installed) {
			present = append(present, p)
		} else {
			missing = append(missing, p)
		}
	}
	return missing, present, err
}

func (r *run) say(format string, args ...any) { fmt.Fprintf(r.call.Stdout, format+"\n", args...) }

// list names a few, and counts the rest.
func list(all []string) string {
	const most = 10
	if len(all) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:most], ", "), len(all)-most)
	}
	return strings.Join(all, ", ")
}
