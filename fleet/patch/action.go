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

// These are the names of the actions that change packages.
const (
	Apply   = "patch.apply"
	Undo    = "patch.undo"
	Install = "software.install"
	Remove  = "software.remove"
)

// Actions returns the actions that change or search this machine's packages.
func Actions() []job.Action {
	h := thisHost()
	h.lockTimeout = 10 * time.Minute
	h.reboot = reboot
	h.jobID = os.Getenv("WARREN_JOB")
	return h.actions()
}

// actions returns this host's actions. Each one that changes packages has a function that parses
// its request, and a function, work, that carries the request out on Linux. Windows does not use
// work.
func (h host) actions() []job.Action {
	newAction := func(name string, parse func(*jobv1.Action) (request, error), work func(*run, context.Context) error) job.Action {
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
				// Only Windows has changePrograms and an update agent. There, changePrograms
				// installs and removes software, and the agent does the other actions.
				if h.changePrograms != nil && (name == Install || name == Remove) {
					return h.changePrograms(ctx, r)
				}
				if agent := newUpdateAgent(); agent != nil {
					defer agent.Close()
					return r.runOnWindows(ctx, agent)
				}
				return r.runOnLinux(ctx, work)
			},
		}
	}

	return []job.Action{
		newAction(Apply, parseApply, (*run).applyUpdates), newAction(Undo, parseUndo, (*run).undoJob),
		newAction(Install, parseInstall, (*run).installSoftware), newAction(Remove, parseRemove, (*run).removeSoftware),
		h.searchAction(),
	}
}

// packageManager drives one of the package managers of Linux. Its methods ask no questions, and
// change the machine only through run.runTransaction.
type packageManager interface {
	// lockFiles returns the files that are locked while a program uses the package manager.
	lockFiles() []lockFile
	// repairInterrupted finishes a transaction that was interrupted, if there is one.
	repairInterrupted(context.Context) error
	// refreshLists fetches the package lists of all sources that answer, and records the other
	// sources in run.deadSources.
	refreshLists(context.Context) error
	// upgradePackages upgrades the packages in only, or all packages if only is nil. It leaves the
	// held packages as they are.
	upgradePackages(ctx context.Context, only, held []packageSpec) error
	// installPackages installs packages. It may downgrade a package whose version is named.
	installPackages(context.Context, []packageSpec) error
	// removePackages removes packages. It refuses if other packages would have to be removed too.
	removePackages(context.Context, []packageSpec) error
	// revertPackages installs the earlier versions, and removes the packages that were added with
	// the later ones.
	revertPackages(ctx context.Context, earlier, added []packageSpec) error
}

// run holds the state of one attempt at an action.
type run struct {
	host
	request  request
	call     job.Call
	software inventory.Software
	manager  packageManager
	// before maps the name of each package that was installed at the start of the run to its
	// version.
	before map[string]string
	// securityUpdates names the packages for which a security update was pending.
	securityUpdates []string
	// deadSources are the package sources that are known to have failed to refresh. liveSources are
	// the other repositories, and are set only for dnf and zypper.
	deadSources, liveSources []string
	// planned are the changes that a run on Windows has set out to make.
	planned []change
	// inJournal is true once the journal has an entry for this run.
	inJournal bool
}

// inTransaction is the checkpoint of a run that has begun to change packages.
const inTransaction = "transaction"

var errInterrupted = errors.New("the job was interrupted, as by a loss of power: run it again")

// runOnLinux refuses requests that only suit Windows, and then does work with the machine's package
// manager.
func (r *run) runOnLinux(ctx context.Context, work func(*run, context.Context) error) error {
	const onlyWindows = `%s is for Windows: select only Windows machines, with 'device.os.name == "windows"'`
	// End the run if the request names nothing but Windows programs.
	if r.request.updatePrograms && !r.leaveOutPrograms() {
		return nil
	}

	for _, p := range r.request.packages {
		if hasManagerPrefix(p) {
			return fmt.Errorf(onlyWindows, p.name)
		}
	}
	switch {
	case len(r.request.installers) > 0:
		return fmt.Errorf(onlyWindows, "an MSI")
	case len(r.request.programs) > 0:
		return fmt.Errorf("%.80q is not a package on this machine, which does not run Windows: use a name such as nginx", r.request.programs[0])
	}

	return r.changeAndReboot(ctx, func() (rebootRequired bool, _ error) {
		r.software = inventory.Host{Root: r.root, Command: r.command}.Software()
		r.manager = map[string]packageManager{"apt": apt{r}, "dnf": dnf{r}, "zypper": zypper{r}, "apk": apk{r}, "pacman": pacman{r}}[r.software.Manager()]
		// A resumed run was interrupted while it changed packages. It does not try the work again,
		// but repairs the packages, reports what has changed, and fails.
		if r.call.Resumed != nil {
			r.restoreFromJournal()
			work = func(*run, context.Context) error { return errInterrupted }
		}

		err := r.changePackages(ctx, work)
		return err == nil && r.rebootRequired(ctx), err
	})
}

// changeAndReboot calls makeChanges, and then reboots if that is both required and requested.
func (r *run) changeAndReboot(ctx context.Context, makeChanges func() (rebootRequired bool, _ error)) error {
	if r.call.Resumed != nil && string(r.call.Resumed) != inTransaction {
		return r.reboot(ctx, r.call, r.request.notice) // resumed from the reboot's own checkpoint
	}
	if !r.privileged {
		return errors.New("only root can change packages: run the job with --user root")
	}

	switch required, err := makeChanges(); {
	case err != nil:
		return err
	case required && r.request.reboot && ctx.Err() != nil:
		return errors.New("the job was stopped before the reboot that this machine needs: warren reboot does that")
	case required && r.request.reboot:
		return r.reboot(ctx, r.call, r.request.notice)
	case required:
		r.printLine("This machine needs a reboot.")
	}
	return nil
}

// changePackages does work while no other job changes packages. It reports the resulting changes
// even if work fails.
func (r *run) changePackages(ctx context.Context, work func(*run, context.Context) error) (err error) {
	release, err := r.lockOutOtherJobs(ctx)
	if err != nil {
		return err
	}
	defer release()

	if err := r.awaitLocks(ctx); err != nil {
		return err
	}
	// A resumed run may already have its starting state from the journal.
	if r.before == nil {
		if r.before, err = r.software.Installed(ctx); err != nil {
			return err
		}
	}

	// Go on even if the repair fails, since work may remove or replace the broken package.
	repairErr := r.manager.repairInterrupted(ctx)
	if repairErr != nil {
		r.printLine("%v", repairErr)
	}
	if err = work(r, ctx); err == nil && repairErr != nil {
		err = r.manager.repairInterrupted(ctx)
	}

	return errors.Join(err, r.compareAndReport(context.WithoutCancel(ctx)))
}

// compareAndReport reports how the installed packages differ from those at the start of the run.
func (r *run) compareAndReport(ctx context.Context) error {
	after, err := r.software.Installed(ctx)
	if err != nil {
		return fmt.Errorf("read what has changed: %w", err)
	}
	r.reportChanges(r.changesTo(after))
	return nil
}

// changesTo returns the differences between r.before and after, sorted by name.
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

func (r *run) reportChanges(changes []change) {
	for _, c := range changes {
		r.reportChange(c)
	}
	r.saveForUndo(changes)
}

func (r *run) reportChange(c change) {
	r.call.Changed(&jobv1.Change{Kind: "package", Subject: c.Name, Before: c.Before, After: c.After, Security: slices.Contains(r.securityUpdates, c.Name)})
	r.printLine("%s", c)
}

// saveForUndo records all of a run's changes in the journal. It tells the user if there are none,
// or if they cannot be recorded.
func (r *run) saveForUndo(changes []change) {
	if len(changes) == 0 {
		r.printLine("No package has changed.")
	}
	if err := r.endJournalEntry(changes, time.Now()); err != nil {
		r.printLine("These changes cannot be undone, since they were not recorded: %v", err)
	}
}

func (r *run) rebootRequired(ctx context.Context) bool {
	// dnf has a check of its own, which is run only if the request asks for a reboot.
	d, isDnf := r.manager.(dnf)
	return r.software.RebootRequired() || r.request.reboot && isDnf && d.needsRestarting(ctx)
}

// checkRemovable fails if one of the packages is needed to run the machine or warren.
func (r *run) checkRemovable(packages []packageSpec) error {
	release, _ := os.ReadFile(r.path("/proc/sys/kernel/osrelease"))
	runningKernel := strings.TrimSpace(string(release))

	for _, p := range packages {
		// The running kernel is recognised by its release, which is part of the package's name with
		// dpkg, and begins with the package's version with rpm. Any other version of an rpm kernel
		// may be removed, even if its name counts as essential.
		switch isKernel := strings.HasPrefix(p.name, "kernel") && p.version != ""; {
		case runningKernel != "" && strings.Contains(p.name, runningKernel), isKernel && strings.HasPrefix(runningKernel, p.version):
			return fmt.Errorf("%s belongs to the running kernel: boot another kernel before it is removed", p)
		case !isKernel && isEssential(p.name):
			return essentialError(p.name)
		}
	}
	return nil
}

// splitByInstalled divides packages into those that are not installed and those that are.
func (r *run) splitByInstalled(ctx context.Context, packages []packageSpec) (missing, present []packageSpec, err error) {
	installed, err := r.software.Installed(context.WithoutCancel(ctx))
	for _, p := range packages {
		if p.isInstalledIn(installed) {
			present = append(present, p)
		} else {
			missing = append(missing, p)
		}
	}
	return missing, present, err
}

func (r *run) printLine(format string, args ...any) { fmt.Fprintf(r.call.Stdout, format+"\n", args...) }

// shortList joins the first few names with commas, and gives the number of the others.
func shortList(all []string) string {
	const maxListed = 10
	if len(all) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:maxListed], ", "), len(all)-maxListed)
	}
	return strings.Join(all, ", ")
}
