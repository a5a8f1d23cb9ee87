package update

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/internal/disk"
)

// systemd is the manager of Linux.
type systemd struct{ host }

const (
	workDir     = "/var/lib/warren-update"
	nodeUnit    = "warren.service"
	watcherName = "warren-update.service"
	watcherUnit = "/etc/systemd/system/" + watcherName
	watcherWant = "/etc/systemd/system/multi-user.target.wants/" + watcherName
)

// systemctl has time for a node that has to be killed.
func (h systemd) systemctl(ctx context.Context, args ...string) error {
	ctx, stop := context.WithTimeout(ctx, 3*time.Minute)
	defer stop()
	_, err := h.run(ctx, "systemctl", args...)
	return err
}

func (h systemd) folder() string { return h.path(workDir) }

func (h systemd) openLock() (*os.File, error) {
	if err := os.MkdirAll(h.folder(), 0o700); err != nil {
		return nil, err
	}
	return os.Open(h.folder())
}

func (h systemd) service(ctx context.Context) (s service, err error) {
	out, err := h.ask(ctx, "systemctl", "show", "--property=MainPID,NRestarts,ActiveState", nodeUnit)
	for _, line := range strings.Fields(out) {
		switch name, value, _ := strings.Cut(line, "="); name {
		case "MainPID":
			s.pid, _ = strconv.Atoi(value)
		case "NRestarts":
			s.restarts, _ = strconv.Atoi(value)
		case "ActiveState":
			s.failed = value == "failed"
		}
	}
	return s, err
}

func (h systemd) origin(pid int) (in installation, err error) {
	process := h.path("/proc/" + strconv.Itoa(pid))
	in.image = filepath.Join(process, "exe")
	link, err := os.Readlink(in.image)
	line, _ := os.ReadFile(filepath.Join(process, "cmdline"))
	in.program, in.state = strings.TrimSuffix(link, " (deleted)"), stateIn(strings.Split(string(line), "\x00"))
	return in, err
}

// stateIn is the state folder that a node's command line names, if any.
func stateIn(args []string) string {
	if i := slices.Index(args, "--state"); i >= 0 && i+1 < len(args) {
		return args[i+1]
	}
	return ""
}

func (h systemd) stopNode(ctx context.Context) error { return h.systemctl(ctx, "stop", nodeUnit) }

func (h systemd) startNode(ctx context.Context) (monitor, error) {
	_ = h.systemctl(ctx, "daemon-reload")          // it fails where /run is full, which must not keep the node down
	_ = h.systemctl(ctx, "reset-failed", nodeUnit) // for the count of restarts
	return h.service, h.systemctl(ctx, "start", "--no-block", nodeUnit)
}

func (h systemd) followLog(trial) func(context.Context) string {
	since := strconv.FormatInt(time.Now().Unix(), 10)
	return func(ctx context.Context) string {
		log, _ := h.ask(ctx, "journalctl", "--unit="+nodeUnit, "--since=@"+since, "--lines="+strconv.Itoa(logLines), "--output=cat", "--quiet")
		return log
	}
}

func (systemd) keep(file, name string) error {
	_ = os.Remove(name) // Link tells
	if err := os.Link(file, name); err != nil {
		return err
	}
	return disk.SyncPath(filepath.Dir(name))
}

func (systemd) replace(from, to string) error { return disk.Move(from, to) }

func (h systemd) arm(ctx context.Context, t trial) error {
	program := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%").Replace(watcher(t.Program))
	unit := h.path(watcherUnit)
	want := h.path(watcherWant)
	err := disk.Save(unit, []byte(`# Written by warren for one update, and removed when that is over.
[Unit]
Description=Update of warren, rolled back if the new version fails
After=network.target
StartLimitIntervalSec=0

[Service]
ExecStart="`+program+`" `+watcherWord+`
Restart=on-failure
RestartSec=5
# A package manager is left to finish.
KillMode=mixed
`))
	if err != nil {
		return err
	}
	_, _ = os.MkdirAll(filepath.Dir(want), 0o755), os.Remove(want)
	err = errors.Join(os.Chmod(unit, 0o644), os.Symlink(watcherUnit, want), disk.SyncPath(filepath.Dir(want)), disk.SyncPath(filepath.Dir(unit))) // units are for all to read
	if err != nil {
		return err
	}
	return h.systemctl(ctx, "daemon-reload")
}

func (h systemd) armed() bool { return exists(h.path(watcherUnit)) }

func (h systemd) startWatcher(ctx context.Context) error {
	return h.systemctl(ctx, "start", "--no-block", watcherName)
}

func (h systemd) stopWatcher(ctx context.Context) error { return h.systemctl(ctx, "stop", watcherName) }

func (h systemd) disarm(ctx context.Context, t trial) error {
	wasArmed := h.armed()
	names := []string{h.path(watcherWant), h.path(watcherUnit)}
	if t.Program != "" {
		names = append(names, watcher(t.Program))
	}
	if err := remove(names...); err != nil {
		return err
	}
	if wasArmed {
		_ = h.systemctl(ctx, "daemon-reload") // a unit that systemd remembers does no harm
	}
	return nil
}

func (systemd) sweep(context.Context, trial) {}

func (systemd) record() string { return "journalctl -u warren-update" }
