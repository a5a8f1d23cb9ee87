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

// systemd is the platform for Linux.
type systemd struct{ host }

const (
	linuxWorkDir     = "/var/lib/warren-update"
	nodeUnit         = "warren.service"
	watcherUnitName  = "warren-update.service"
	watcherUnitFile  = "/etc/systemd/system/" + watcherUnitName
	watcherWantsLink = "/etc/systemd/system/multi-user.target.wants/" + watcherUnitName
)

// systemctl runs systemctl, with a timeout that is long enough for stopping a node that has to be
// killed.
func (h systemd) systemctl(ctx context.Context, args ...string) error {
	ctx, stop := context.WithTimeout(ctx, 3*time.Minute)
	defer stop()
	_, err := h.run(ctx, "systemctl", args...)
	return err
}

func (h systemd) workDir() string { return h.path(linuxWorkDir) }

func (h systemd) openLock() (*os.File, error) {
	if err := os.MkdirAll(h.workDir(), 0o700); err != nil {
		return nil, err
	}
	return os.Open(h.workDir())
}

func (h systemd) nodeStatus(ctx context.Context) (s serviceStatus, err error) {
	out, err := h.runQuery(ctx, "systemctl", "show", "--property=MainPID,NRestarts,ActiveState", nodeUnit)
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

func (h systemd) locateNode(pid int) (inst installation, err error) {
	process := h.path("/proc/" + strconv.Itoa(pid))
	inst.image = filepath.Join(process, "exe")
	link, err := os.Readlink(inst.image)
	cmdline, _ := os.ReadFile(filepath.Join(process, "cmdline"))
	inst.program, inst.stateDir = strings.TrimSuffix(link, " (deleted)"), stateDirIn(strings.Split(string(cmdline), "\x00"))
	return inst, err
}

// stateDirIn returns the state folder that a node's command line names, or "".
func stateDirIn(args []string) string {
	if i := slices.Index(args, "--state"); i >= 0 && i+1 < len(args) {
		return args[i+1]
	}
	return ""
}

func (h systemd) stopNode(ctx context.Context) error { return h.systemctl(ctx, "stop", nodeUnit) }

func (h systemd) startNode(ctx context.Context) (monitor, error) {
	// daemon-reload fails if /run is full, which must not keep the node down.
	_ = h.systemctl(ctx, "daemon-reload")
	_ = h.systemctl(ctx, "reset-failed", nodeUnit) // resets the count of restarts
	return h.nodeStatus, h.systemctl(ctx, "start", "--no-block", nodeUnit)
}

func (h systemd) followLog(trial) func(context.Context) string {
	since := strconv.FormatInt(time.Now().Unix(), 10)
	return func(ctx context.Context) string {
		log, _ := h.runQuery(ctx, "journalctl", "--unit="+nodeUnit, "--since=@"+since, "--lines="+strconv.Itoa(logLines), "--output=cat", "--quiet")
		return log
	}
}

func (systemd) duplicateFile(file, name string) error {
	_ = os.Remove(name) // if this fails, so does Link
	if err := os.Link(file, name); err != nil {
		return err
	}
	return disk.SyncPath(filepath.Dir(name))
}

func (systemd) replaceFile(from, to string) error { return disk.Move(from, to) }

func (h systemd) installWatcher(ctx context.Context, t trial) error {
	program := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%").Replace(watcherPath(t.Program))
	unit := h.path(watcherUnitFile)
	wantsLink := h.path(watcherWantsLink)

	err := disk.Save(unit, []byte(`# Written by warren for one update, and removed when that is over.
[Unit]
Description=Update of warren, rolled back if the new version fails
After=network.target
StartLimitIntervalSec=0

[Service]
ExecStart="`+program+`" `+watcherArg+`
Restart=on-failure
RestartSec=5
# A package manager is left to finish.
KillMode=mixed
`))
	if err != nil {
		return err
	}

	// Enable the unit, and write it to disk. Like other units, it is readable by everybody.
	_, _ = os.MkdirAll(filepath.Dir(wantsLink), 0o755), os.Remove(wantsLink)
	err = errors.Join(os.Chmod(unit, 0o644), os.Symlink(watcherUnitFile, wantsLink), disk.SyncPath(filepath.Dir(wantsLink)), disk.SyncPath(filepath.Dir(unit)))
	if err != nil {
		return err
	}

	return h.systemctl(ctx, "daemon-reload")
}

func (h systemd) hasWatcher() bool { return fileExists(h.path(watcherUnitFile)) }

func (h systemd) startWatcher(ctx context.Context) error {
	return h.systemctl(ctx, "start", "--no-block", watcherUnitName)
}

func (h systemd) stopWatcher(ctx context.Context) error {
	return h.systemctl(ctx, "stop", watcherUnitName)
}

func (h systemd) removeWatcher(ctx context.Context, t trial) error {
	hadWatcher := h.hasWatcher()
	names := []string{h.path(watcherWantsLink), h.path(watcherUnitFile)}
	if t.Program != "" {
		names = append(names, watcherPath(t.Program))
	}
	if err := removeFiles(names...); err != nil {
		return err
	}

	if hadWatcher {
		_ = h.systemctl(ctx, "daemon-reload") // a unit that systemd remembers does no harm
	}
	return nil
}

func (systemd) removeLeftovers(context.Context, trial) {}

func (systemd) watcherLogName() string { return "journalctl -u warren-update" }
