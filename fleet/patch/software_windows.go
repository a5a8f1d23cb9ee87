package patch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/windows/registry"

	"warren/fleet/internal/winpkg"
	"warren/fleet/internal/winsys"
	"warren/fleet/inventory"
	"warren/internal/retry"
	"warren/internal/safetext"
)

// softwareSources are the places from which a Windows machine gets software: the web for MSIs, and
// the package managers in Folders.
type softwareSources struct {
	web *http.Client
	winpkg.Folders
}

// programRun is a run that installs, updates or removes programs on Windows.
type programRun struct {
	*run
	softwareSources
	// scratch is a temporary folder that only administrators can use. scratchDir creates it on
	// first use.
	scratch string
	// managerChanges are the changes to the package managers' own lists. Their packages need not
	// appear in Windows' list of installed programs.
	managerChanges []change
	// restartsAsked counts the installers that need a restart.
	restartsAsked int
}

// changePrograms is the action software.install or software.remove on Windows. If one program
// fails, it still goes on with the others.
func (src softwareSources) changePrograms(ctx context.Context, r *run) error {
	s := &programRun{run: r, softwareSources: src}
	defer s.removeScratch()

	return r.changeAndReboot(ctx, func() (rebootRequired bool, _ error) {
		release, err := r.lockOutOtherJobs(ctx)
		if err != nil {
			return false, err
		}
		defer release()

		before, err := installedPrograms()
		if err != nil {
			return false, err
		}
		r.before = versionsByName(before)

		switch {
		case r.call.Resumed != nil:
			r.restoreFromJournal()
			err = errors.New("the job was interrupted, as by an installer that restarted the machine: run it again")
		case r.call.GetName() == Install:
			err = errors.Join(tryEach(ctx, r.request.installers, s.installMSI), tryEach(ctx, r.request.packages, s.installPackage))
		default:
			err = tryEach(ctx, slices.Concat(packageNames(r.request.packages), r.request.programs), s.uninstallProgram)
		}

		changes, readErr := s.findChanges()
		if readErr == nil {
			r.reportChanges(changes)
		}
		if len(changes) > 0 {
			s.requestInventoryRefresh()
		}
		return s.restartsAsked > 0, errors.Join(err, readErr)
	})
}

// findChanges compares the installed programs with those before the run, and adds s.managerChanges.
func (s *programRun) findChanges() ([]change, error) {
	after, err := installedPrograms()
	if err != nil {
		return nil, err
	}

	current := versionsByName(after)
	// Add the package managers' packages to both sides of the comparison.
	for _, c := range s.managerChanges {
		s.before[c.Name] = c.Before
		current[c.Name] = c.After
	}
	return s.changesTo(current), nil
}

// tryEach calls do for every item, even after an error, and joins the errors. It stops when ctx
// ends.
func tryEach[T any](ctx context.Context, items []T, do func(context.Context, T) error) (err error) {
	for _, item := range items {
		if ctx.Err() != nil {
			return errors.Join(err, errStopped)
		}
		err = errors.Join(err, do(ctx, item))
	}
	return err
}

// uninstallProgram removes the Chocolatey package of that name, and then the program of that name
// if it is still installed.
func (s *programRun) uninstallProgram(ctx context.Context, name string) error {
	all, err := installedPrograms()
	if err != nil {
		return err
	}
	p, err := findProgram(all, name)
	if err != nil {
		return err
	}

	askedBefore := s.restartsAsked

	// Chocolatey goes first, since it would otherwise keep listing a package whose program is gone.
	// Nothing more is done if removing its package has failed, or has left no program. If
	// Chocolatey could not be asked, that is an error only if Windows lists no such program either.
	// In the other cases, a listed program's own uninstaller runs next.
	switch isChocoPackage, err := s.chocoRemove(ctx, name); {
	case isChocoPackage && (err != nil || p == nil || !p.isStillListed()), err != nil && p == nil:
		return err
	case p == nil:
		return s.reportNotInstalled(ctx, all, name)
	}

	path, args, err := p.silentUninstaller()
	if err != nil {
		return err
	}
	s.printLine("Removing %s.", strings.TrimSpace(p.name+" "+p.version))
	if path == msiexec && p.productCode() != "" {
		err = s.runMsiexec(ctx, args, "")
	} else {
		err = s.runUninstaller(ctx, path, args)
	}

	// A program whose removal needs a restart may stay listed until then.
	if err == nil && s.restartsAsked == askedBefore {
		err = s.awaitRemoval(ctx, *p)
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", p.name, err)
	}
	return nil
}

// runUninstaller runs a program's own uninstaller. It refuses if a user could change the
// uninstaller, or a file that its arguments name.
func (s *programRun) runUninstaller(ctx context.Context, path, args string) error {
	if filepath.Base(path) == path {
		path = winsys.SystemFile(strings.TrimSuffix(strings.ToLower(path), ".exe") + ".exe")
	}

	path, err := winpkg.TrustedProgram(path)
	if err == nil {
		err = checkTrustedArguments(args)
	}
	if err != nil {
		return err
	}

	code, err := s.runInstaller(ctx, path, args)
	return s.checkExitCode(path, code, err)
}

// awaitRemoval waits until Windows stops listing a program, since some uninstallers exit at once
// and leave the work to a copy of themselves.
func (s *programRun) awaitRemoval(ctx context.Context, p program) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.lockTimeout/5)
	defer cancel()
	for p.isStillListed() {
		if !retry.Pause(ctx, 250*time.Millisecond) {
			return errors.New("its uninstaller reported success, but Windows still lists it: look at the machine")
		}
	}
	return nil
}

// isStillListed reports whether Windows still lists the program. It also returns true if the list
// cannot be read.
func (p program) isStillListed() bool {
	all, err := installedPrograms()
	return err != nil || slices.ContainsFunc(all, func(o program) bool { return o.key == p.key && o.name == p.name })
}

// reportNotInstalled handles a name that matches no program of the machine. It fails if the name is
// that of a user's own program, or a winget ID, since that program is installed but cannot be
// removed this way. Otherwise it tells the user that the program is not installed.
func (s *programRun) reportNotInstalled(ctx context.Context, all []program, name string) error {
	for _, user := range inventory.ProfileNames() {
		if strings.HasSuffix(strings.ToLower(name), " ("+strings.ToLower(user)+")") {
			return fmt.Errorf("%s names a program of %s's own, whose uninstaller must not run as SYSTEM: start that with warren run as that user", name, user)
		}
	}
	if strings.HasPrefix(name, wingetPrefix) || s.isInstalledWingetID(ctx, name) {
		return fmt.Errorf("%s is winget's ID of a program: remove it by the name that warren device --packages shows", name)
	}

	s.printLine("%s is not installed.", name)
	if len(similarNames(all, name)) > 0 {
		s.printLine("These have a similar name, and stay: %s.", shortList(similarNames(all, name)))
	}
	return nil
}

// runInstaller runs a program that changes the machine, and returns its exit code. Once the program
// has started, ctx does not stop it. While Windows Installer is busy, runInstaller keeps trying
// again.
//
// Newer versions of winget report a required restart only in their output. runInstaller then
// returns wingetRestartNeeded, which was the exit code of older versions.
func (s *programRun) runInstaller(ctx context.Context, path, args string, env ...string) (code uint32, err error) {
	var lastAttempt time.Time
	var restart winpkg.RestartWatcher
	out := s.call.Stdout
	if filepath.Base(path) == "winget.exe" {
		out = io.MultiWriter(&restart, out)
	}

	// awaitClear calls this function until it returns "". The installer is started again only after
	// a pause, and only if its exit code says that another installation is in progress.
	waitErr := s.awaitClear(ctx, func() string {
		if ctx.Err() != nil {
			err = errStopped
			return ""
		}
		if time.Since(lastAttempt) >= s.lockTimeout/40 {
			if err = s.beginJournalEntry(); err == nil {
				code, err = runProgram(context.WithoutCancel(ctx), out, path, args, env...)
			}
			lastAttempt = time.Now()
			if err != nil || code != anotherInstallation && code != wingetAnotherInstallation {
				return ""
			}
		}
		return "another installation is in progress (" + winpkg.CodeText(anotherInstallation) + ")"
	})
	if waitErr != nil {
		return code, errOrStopped(ctx, waitErr)
	}

	if code == 0 && restart.Seen {
		code = wingetRestartNeeded
	}
	return code, err
}

// checkExitCode turns the results of runInstaller into an error, or nil for a success. If the exit
// code asks for a restart, it records that.
func (s *programRun) checkExitCode(path string, code uint32, err error) error {
	name := filepath.Base(path)
	switch {
	case err != nil, code == 0:
		return err
	case code == restartNeeded:
		s.printLine("%s has succeeded, and needs a restart to finish (%s): warren reboot does that.", name, winpkg.CodeText(code))
	case code == wingetRestartNeeded:
		s.printLine("%s has succeeded, and needs a restart to finish: warren reboot does that.", name)
	case code == restartBegun, code == wingetRestartBegun:
		s.printLine("%s has succeeded, and is restarting the machine of its own accord (%s).", name, winpkg.CodeText(code))
	default:
		return fmt.Errorf("%s ended with %s: %s", name, winpkg.CodeText(code), explainExitCode(code))
	}

	s.restartsAsked++
	if err := winsys.MarkRestart(s.root); err != nil {
		return fmt.Errorf("note that %s needs a restart, which warren reboot does: %w", name, err)
	}
	return nil
}

// runProgram runs a program as winpkg.Command prepares it, and returns its exit code.
func runProgram(ctx context.Context, out io.Writer, path, args string, env ...string) (code uint32, _ error) {
	cmd, err := winpkg.Command(ctx, out, path, args, env...)
	if err != nil {
		return 0, err
	}

	err = cmd.Run()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		return 0, errOrStopped(ctx, fmt.Errorf("start %s: %w", path, err))
	}
	return uint32(cmd.ProcessState.ExitCode()), nil
}

// installedPrograms returns the programs that are installed for the whole machine. It leaves out
// the users' own lists, since a user could name any command as an uninstaller there.
func installedPrograms() (all []program, _ error) {
	err := inventory.EachProgram(func(listed inventory.Program) {
		k := listed.Values
		isSet := func(value string) bool {
			n, _, _ := k.GetIntegerValue(value)
			return n != 0
		}
		p := program{
			key: listed.Key, name: listed.Name, version: listed.Version, uninstallCommand: registryString(k, "UninstallString"), quietCommand: registryString(k, "QuietUninstallString"),
			isMSI: isSet("WindowsInstaller"), isBundle: registryString(k, "BundleCachePath") != "", noRemove: isSet("NoRemove"),
		}
		if !slices.Contains(all, p) {
			all = append(all, p)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("list the installed programs: %w", err)
	}
	return all, nil
}

// registryString returns a registry value with its environment variables expanded, or "" if there
// is no such value.
func registryString(k registry.Key, name string) string {
	value, kind, _ := k.GetStringValue(name)
	if kind == registry.EXPAND_SZ {
		value, _ = registry.ExpandString(value)
	}
	return strings.TrimSpace(safetext.WithoutControls(value))
}
