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

// sources are where a Windows machine gets software from.
type sources struct {
	web *http.Client
	winpkg.Folders
}

// setup is a run that installs or removes programs on Windows.
type setup struct {
	*run
	sources
	// scratch is a folder for administrators only, made on first use.
	scratch string
	// unlisted are changes to the managers' own lists, whose packages need not be programs.
	unlisted []change
	// restartsAsked counts the installers that need a restart.
	restartsAsked int
}

// change does what the action's name says. One program that fails holds up no other.
func (from sources) change(ctx context.Context, r *run) error {
	s := &setup{run: r, sources: from}
	defer s.removeScratch()
	return r.do(ctx, func() (rebootRequired bool, _ error) {
		release, err := r.takeTurn(ctx)
		if err != nil {
			return false, err
		}
		defer release()
		before, err := installedPrograms()
		if err != nil {
			return false, err
		}
		r.before = versions(before)
		switch {
		case r.call.Resumed != nil:
			r.resume()
			err = errors.New("the job was interrupted, as by an installer that restarted the machine: run it again")
		case r.call.GetName() == Install:
			err = errors.Join(each(ctx, r.request.installers, s.installMSI), each(ctx, r.request.packages, s.installPackage))
		default:
			err = each(ctx, slices.Concat(names(r.request.packages), r.request.programs), s.uninstall)
		}
		changes, unread := s.findChanges()
		if unread == nil {
			r.reportAll(changes)
		}
		if len(changes) > 0 {
			s.askForReading()
		}
		return s.restartsAsked > 0, errors.Join(err, unread)
	})
}

// findChanges compares the installed programs with those before the run, and adds the unlisted changes.
func (s *setup) findChanges() ([]change, error) {
	after, err := installedPrograms()
	if err != nil {
		return nil, err
	}

	now := versions(after)
	for _, c := range s.unlisted {
		s.before[c.Name] = c.Before
		now[c.Name] = c.After
	}
	return s.changesTo(now), nil
}

func each[T any](ctx context.Context, all []T, do func(context.Context, T) error) (err error) {
	for _, one := range all {
		if ctx.Err() != nil {
			return errors.Join(err, errStopped)
		}
		err = errors.Join(err, do(ctx, one))
	}
	return err
}

func (s *setup) uninstall(ctx context.Context, name string) error {
	all, err := installedPrograms()
	if err != nil {
		return err
	}
	p, err := findProgram(all, name)
	if err != nil {
		return err
	}
	// Chocolatey goes first, or it would go on listing what it has installed. It may
	// leave the program of that name.
	switch its, err := s.removePackage(ctx, name); {
	case its && (err != nil || p == nil || !p.listed()), err != nil && p == nil:
		return err
	case p == nil:
		return s.absent(ctx, all, name)
	}
	path, args, err := p.uninstaller()
	if err != nil {
		return err
	}
	s.say("Removing %s.", strings.TrimSpace(p.name+" "+p.version))
	if path == msiexec && p.productCode() != "" {
		err = s.msiexec(ctx, args, "")
	} else {
		err = s.runUninstaller(ctx, path, args)
	}
	if err == nil {
		err = s.awaitRemoval(ctx, *p)
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", p.name, err)
	}
	return nil
}

func (s *setup) runUninstaller(ctx context.Context, path, args string) error {
	if filepath.Base(path) == path {
		path = winsys.SystemFile(strings.TrimSuffix(strings.ToLower(path), ".exe") + ".exe")
	}
	path, err := winpkg.TrustedProgram(path)
	if err == nil {
		err = trustedArguments(args)
	}
	if err != nil {
		return err
	}
	code, err := s.transact(ctx, path, args)
	return s.judge(path, code, err)
}

// awaitRemoval is for uninstallers that leave the work to a copy of themselves.
func (s *setup) awaitRemoval(ctx context.Context, p program) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.lockWait/5)
	defer cancel()
	for s.restartsAsked == 0 && p.listed() {
		if !retry.Pause(ctx, 250*time.Millisecond) {
			return errors.New("its uninstaller reported success, but Windows still lists it: look at the machine")
		}
	}
	return nil
}

// listed is false only if the program is known to be gone.
func (p program) listed() bool {
	all, err := installedPrograms()
	return err != nil || slices.ContainsFunc(all, func(o program) bool { return o.key == p.key && o.name == p.name })
}

// absent refuses the names of what is installed, but cannot be removed by them.
func (s *setup) absent(ctx context.Context, all []program, name string) error {
	for _, user := range inventory.ProfileNames() {
		if strings.HasSuffix(strings.ToLower(name), " ("+strings.ToLower(user)+")") {
			return fmt.Errorf("%s names a program of %s's own, whose uninstaller must not run as SYSTEM: start that with warren run as that user", name, user)
		}
	}
	if strings.HasPrefix(name, wingetPrefix) || s.wingetLists(ctx, name) {
		return fmt.Errorf("%s is winget's ID of a program: remove it by the name that warren device --packages shows", name)
	}
	s.say("%s is not installed.", name)
	if len(similar(all, name)) > 0 {
		s.say("These have a similar name, and stay: %s.", list(similar(all, name)))
	}
	return nil
}

// transact runs a program that changes the machine, and is not stopped by ctx. While
// Windows Installer is busy, it tries again. Where winget tells of a restart only in words, it
// gives the exit code that older versions had for that.
func (s *setup) transact(ctx context.Context, path, args string, env ...string) (code uint32, err error) {
	var tried time.Time
	var restart winpkg.RestartWatcher
	out := s.call.Stdout
	if filepath.Base(path) == "winget.exe" {
		out = io.MultiWriter(&restart, out)
	}

	waited := s.await(ctx, func() string {
		if ctx.Err() != nil {
			err = errStopped
			return ""
		}
		if time.Since(tried) >= s.lockWait/40 {
			if err = s.begin(); err == nil {
				code, err = execute(context.WithoutCancel(ctx), out, path, args, env...)
			}
			tried = time.Now()
			if err != nil || code != anotherInstallation && code != wingetAnotherInstallation {
				return ""
			}
		}
		return "another installation is in progress (" + winpkg.CodeText(anotherInstallation) + ")"
	})
	if waited != nil {
		return code, orStopped(ctx, waited)
	}
	if code == 0 && restart.Seen {
		code = wingetRestartNeeded
	}
	return code, err
}

// judge turns what transact gives into an error, unless it is a success.
func (s *setup) judge(path string, code uint32, err error) error {
	name := filepath.Base(path)
	switch {
	case err != nil, code == 0:
		return err
	case code == restartNeeded:
		s.say("%s has succeeded, and needs a restart to finish (%s): warren reboot does that.", name, winpkg.CodeText(code))
	case code == wingetRestartNeeded:
		s.say("%s has succeeded, and needs a restart to finish: warren reboot does that.", name)
	case code == restartBegun, code == wingetRestartBegun:
		s.say("%s has succeeded, and is restarting the machine of its own accord (%s).", name, winpkg.CodeText(code))
	default:
		return fmt.Errorf("%s ended with %s: %s", name, winpkg.CodeText(code), explain(code))
	}

	s.restartsAsked++
	if err := winsys.MarkRestart(s.root); err != nil {
		return fmt.Errorf("note that %s needs a restart, which warren reboot does: %w", name, err)
	}
	return nil
}

// execute runs a program as winpkg.Command prepares it, and returns its exit code.
func execute(ctx context.Context, out io.Writer, path, args string, env ...string) (code uint32, _ error) {
	cmd, err := winpkg.Command(ctx, out, path, args, env...)
	if err != nil {
		return 0, err
	}

	err = cmd.Run()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		return 0, orStopped(ctx, fmt.Errorf("start %s: %w", path, err))
	}
	return uint32(cmd.ProcessState.ExitCode()), nil
}

// installedPrograms leaves out users' own lists: they could name any command there.
func installedPrograms() (all []program, _ error) {
	err := inventory.EachProgram(func(listed inventory.Program) {
		k := listed.Values
		set := func(value string) bool {
			n, _, _ := k.GetIntegerValue(value)
			return n != 0
		}
		p := program{
			key: listed.Key, name: listed.Name, version: listed.Version, uninstall: text(k, "UninstallString"), quiet: text(k, "QuietUninstallString"),
			msi: set("WindowsInstaller"), bundle: text(k, "BundleCachePath") != "", noRemove: set("NoRemove"),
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

// text is a value with its variables expanded; empty where there is none.
func text(k registry.Key, name string) string {
	value, kind, _ := k.GetStringValue(name)
	if kind == registry.EXPAND_SZ {
		value, _ = registry.ExpandString(value)
	}
	return strings.TrimSpace(safetext.WithoutControls(value))
}
