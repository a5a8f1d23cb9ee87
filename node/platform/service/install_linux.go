package service

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"warren/internal/disk"
	"warren/node/fault"
	"warren/node/platform"
)

// The node's systemd unit comes from one of two places. "warren install" writes it to File, in
// /etc, with installHeader as its first line. A distribution package ships it as PackageFile, in
// /usr/lib. This file changes only the former. Its errors carry a hint for the user (Try), and some
// a reason code for programs (Because).

// systemdRunDir exists if the machine was booted with systemd (sd_booted(3)).
const systemdRunDir = "/run/systemd/system"

// Ready returns an error unless this process may manage services. The error names action, such as
// "install".
func Ready(action string) error {
	if _, err := os.Stat(systemdRunDir); err != nil {
		return fault.New(fault.Unavailable, "this machine does not use systemd, so there is no service to %s", action).
			Try("warren up, under the supervisor that is here").Because("no-systemd")
	}
	if os.Geteuid() != 0 {
		return fault.New(fault.Denied, "only root may %s a service", action).Try("sudo warren %s", action)
	}
	return nil
}

// Install writes and enables a unit that runs the binary program on the state folder dir. With
// startNow it also starts the unit. It reports whether the unit has changed.
func Install(ctx context.Context, program string, dir platform.Dir, startNow bool) (changed bool, err error) {
	if err := Ready("install"); err != nil {
		return false, err
	}
	if err := checkOnlyRootCanChange(program); err != nil {
		return false, err
	}
	if err := checkSELinuxLabel(program, selinuxEnforce); err != nil {
		return false, err
	}

	packageProvidesUnit := Carried(program, dir)
	if packageProvidesUnit {
		const unitChanged = false
		return unitChanged, enableUnit(ctx, startNow, unitChanged)
	}

	text := Unit(program, dir)
	old, err := os.ReadFile(File)
	switch {
	case err == nil && !strings.HasPrefix(string(old), installHeader):
		return false, fault.New(fault.Conflict, "%s exists, but warren did not write it", File).Try("move it away")
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return false, fmt.Errorf("read unit: %w", err)
	}

	changed = string(old) != text
	if changed {
		if err := replaceFile(File, text); err != nil {
			return false, err
		}
	}

	// If needrestart is installed, keep it from restarting the node after package upgrades, which
	// would end the remote terminal that runs the upgrade.
	if _, err := os.Stat(filepath.Dir(RestartFile)); err == nil {
		if err := replaceFile(RestartFile, RestartText); err != nil {
			return false, err
		}
	}

	return changed, enableUnit(ctx, startNow, changed)
}

// Carried reports whether a package provides the unit for this binary and folder, and no
// administrator's unit overrides it.
func Carried(program string, dir platform.Dir) bool {
	if program != PackageProgram || dir != systemFolder {
		return false
	}
	if _, err := os.Lstat(File); err == nil {
		return false
	}

	_, err := os.Stat(PackageFile)
	return err == nil
}

func enableUnit(ctx context.Context, startNow, changed bool) error {
	if err := runSystemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	if err := runSystemctl(ctx, "enable", "--quiet", Name); err != nil {
		return err
	}
	if !startNow {
		return nil
	}

	action := "start"
	if changed {
		action = "restart"
	}
	return runSystemctl(ctx, action, Name)
}

// Active reports whether the service runs.
func Active(ctx context.Context) bool { return runSystemctl(ctx, "is-active", "--quiet", Name) == nil }

// Installed reports whether there is a unit that Install wrote. A package's unit is an error,
// because only the package should remove it.
func Installed() (bool, error) {
	text, err := os.ReadFile(File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Stat(PackageFile); err == nil {
			return false, fault.New(fault.Conflict, "the service belongs to the package warren").
				Try("systemctl disable --now warren, or remove the package warren")
		}
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read unit: %w", err)
	case !strings.HasPrefix(string(text), installHeader):
		return false, fault.New(fault.Conflict, "%s exists, but warren did not write it", File).Try("remove it by hand")
	}
	return true, nil
}

// Older reports whether another version of Install wrote the unit for dir. Such a unit may not
// restart the node in all the cases in which the current unit does.
func Older(dir platform.Dir) bool {
	text, err := os.ReadFile(File)
	return err == nil && isOutdatedUnit(string(text), dir)
}

// Uninstall removes the unit and then stops the service. The order matters, because it may run in
// one of the service's terminals, which ends with the service.
func Uninstall(ctx context.Context) error {
	unit, err := os.ReadFile(File)
	if err != nil {
		return fmt.Errorf("read unit: %w", err)
	}

	if err := runSystemctl(ctx, "disable", "--quiet", Name); err != nil {
		return err
	}
	if err := os.Remove(File); err != nil {
		return fmt.Errorf("remove unit: %w", err)
	}
	if _, err := os.Stat(PackageFile); err != nil { // otherwise RestartFile belongs to the package
		_ = os.Remove(RestartFile)
	}

	// Remote terminals live in a separate holder process, which ends when its socket is removed.
	// Stopping the node or the holder may hang up this process, so trigger both before waiting.
	signal.Ignore(syscall.SIGHUP)
	_ = runSystemctl(ctx, "stop", "--no-block", Name) // the next call reports errors
	_ = os.Remove(stateDirOfUnit(string(unit)).HolderSocket())

	// The removed unit's settings still apply, because systemd forgets it only on reload. A unit
	// that has already stopped is forgotten, and cannot be stopped again.
	if err := runSystemctl(ctx, "stop", Name); err != nil && Active(ctx) {
		return err
	}
	if err := runSystemctl(ctx, "daemon-reload"); err != nil {
		return err
	}

	// systemd remembers a failed unit even after its removal. This call fails if there is none.
	_ = runSystemctl(ctx, "reset-failed", Name)
	return nil
}

// checkOnlyRootCanChange refuses a binary that other users could replace, directly or through a
// parent folder, because root will run it.
func checkOnlyRootCanChange(program string) error {
	for path := program; ; path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err != nil {
			return fault.New(fault.NotFound, "program: %w", err)
		}

		st, ok := info.Sys().(*syscall.Stat_t)
		// A sticky folder such as /tmp is safe higher up the path: others cannot rename its
		// entries.
		sticky := info.IsDir() && info.Mode()&fs.ModeSticky != 0 && path != filepath.Dir(program)
		othersCanWrite := info.Mode().Perm()&0o022 != 0 && !sticky
		if !ok || st.Uid != 0 || othersCanWrite {
			return fault.New(fault.Denied, "users other than root can change %s, but root would run %s", path, program).
				Try("install -m 755 %s /usr/local/bin/warren, then /usr/local/bin/warren install", program)
		}

		if path == filepath.Dir(path) {
			return nil
		}
	}
}

// replaceFile writes a file atomically.
func replaceFile(path, text string) error {
	if err := disk.Replace(path, []byte(text), 0o644, disk.NoSync); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

func runSystemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err == nil {
		return nil
	}
	if errors.Is(err, exec.ErrNotFound) {
		return fault.New(fault.Unavailable, "systemctl is missing").Because("no-systemd")
	}

	firstLine, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	if firstLine == "" {
		firstLine = err.Error()
	}
	return fault.New(fault.Unavailable, "systemctl %s: %s", strings.Join(args, " "), strings.TrimSuffix(firstLine, ".")).
		Try("journalctl -u warren -n 20")
}
