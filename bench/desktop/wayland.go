//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"warren/internal/retry"
)

const (
	oursOnSway   = ours + " on sway"
	rivalOnSway  = "wayvnc + noVNC"
	oursOnMutter = ours + " on Mutter"

	nobody = 65534
)

// withoutNoticePolicy shows the compositors, which run without Xwayland and so without a notice.
const withoutNoticePolicy = `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "notice": "optional"}]}`

// login is a user's runtime folder, in which a desktop's programs run.
type login struct {
	kids   *children
	folder string
	prefix []string // of their commands
}

// onWayland measures from glass to glass on sway and on Mutter, one after the other.
func onWayland(ctx context.Context, kids *children, warren string, rounds int, quick bool) (map[string]*figures, error) {
	got := map[string]*figures{}
	for i, name := range []string{oursOnSway, oursOnMutter} {
		one, err := onCompositor(ctx, kids.dir, warren, name, 47100+300*i, rounds, quick)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		maps.Copy(got, one)
	}
	return got, nil
}

func onCompositor(ctx context.Context, logs, warren, name string, base, rounds int, quick bool) (map[string]*figures, error) {
	folder, err := os.MkdirTemp("", "warren-bench-wayland-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	ctx, cancel := context.WithCancel(ctx)
	kids := &children{ctx: ctx, dir: logs}
	defer kids.wait()
	defer cancel()
	user, err := newLogin(kids, folder)
	if err != nil {
		return nil, err
	}
	start := user.mutter
	if name == oursOnSway {
		start = user.sway
	}
	socket, err := start()
	if err != nil {
		return nil, err
	}
	window, err := openWindow(ctx, socket)
	if err != nil {
		return nil, err
	}
	defer window.conn.Close()

	at := place{address: "127.0.0.1", loopback: true}
	m, err := kids.mesh(at, warren, socket, base)
	if err != nil {
		return nil, err
	}
	policy, err := user.write("policy", withoutNoticePolicy)
	if err != nil {
		return nil, err
	}
	if err := m.ask(ctx, at.viewer, nil, "policy", "apply", policy, "--yes"); err != nil {
		return nil, err
	}

	all := []*tool{m.tool(at)}
	all[0].name = name
	if name == oursOnSway {
		baseline, err := user.wayvnc(at, socket, base+120, base+130)
		if err != nil {
			return nil, err
		}
		all = append(all, baseline)
	}
	b, err := openBrowser(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer b.close()
	retry.Pause(ctx, 2*time.Second) // the servers listen
	r := &run{ctx: ctx, at: at, numbers: window.numbers, browser: b, all: all, got: map[string]*figures{}}
	for round := range rounds {
		r.glassRound(round, all, quick)
	}
	return r.got, nil
}

// newLogin has the programs run as nobody if this is root, whom sway refuses.
func newLogin(kids *children, folder string) (*login, error) {
	bus := "unix:path=" + filepath.Join(folder, "bus")
	l := &login{kids: kids, folder: folder, prefix: []string{
		"env", "-i", "PATH=/usr/bin:/bin", "HOME=" + folder, "XDG_RUNTIME_DIR=" + folder,
		"DBUS_SESSION_BUS_ADDRESS=" + bus, "DBUS_SYSTEM_BUS_ADDRESS=" + bus, "GSETTINGS_BACKEND=memory",
		"LIBGL_ALWAYS_SOFTWARE=1", "WLR_BACKENDS=headless", "WLR_RENDERER=pixman", "WLR_LIBINPUT_NO_DEVICES=1",
	}}
	if os.Geteuid() != 0 {
		return l, nil
	}
	id := strconv.Itoa(nobody)
	l.prefix = append(l.prefix, "setpriv", "--reuid", id, "--regid", id, "--clear-groups")
	return l, os.Chown(folder, nobody, nobody)
}

// start runs a program, and waits until it has created a socket, whose path it returns.
func (l *login) start(socket string, argv ...string) (string, error) {
	if _, err := l.kids.start(l.prefix, nil, argv...); err != nil {
		return "", err
	}
	path := filepath.Join(l.folder, socket)
	return path, within(l.kids.ctx, 20*time.Second, func() error {
		_, err := os.Stat(path)
		return err
	})
}

func (l *login) write(name, content string) (string, error) {
	path := filepath.Join(l.folder, name)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	return path, errors.Join(err, os.WriteFile(path, []byte(content), 0o644))
}

func (l *login) sway() (socket string, err error) {
	config, err := l.write("sway.conf", "swaybg_command -\nxwayland disable\noutput * mode 1920x1080\n")
	if err != nil {
		return "", err
	}
	return l.start("wayland-1", "sway", "-c", config)
}

func (l *login) wayvnc(at place, socket string, port, web int) (*tool, error) {
	// Its default would hold it to 30 frames per second.
	server, err := l.kids.start(l.prefix, nil, "env", "WAYLAND_DISPLAY="+socket, "wayvnc", "--max-fps=120", at.address, strconv.Itoa(port))
	if err != nil {
		return nil, err
	}
	return l.kids.noVNC(at, "wayvnc", server, port, web)
}

func (l *login) mutter() (socket string, err error) {
	const busConfig = `<busconfig><listen>unix:path=%s/bus</listen><policy context="default">
<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`
	config, err := l.write("bus.conf", fmt.Sprintf(busConfig, l.folder))
	if err != nil {
		return "", err
	}
	// WirePlumber's Bluetooth part needs logind.
	if _, err := l.write(".config/wireplumber/bluetooth.lua.d/90-enable-all.lua", ""); err != nil {
		return "", err
	}
	if _, err := l.start("bus", "dbus-daemon", "--nofork", "--config-file="+config); err != nil {
		return "", err
	}
	if _, err := l.start("pipewire-0", "pipewire"); err != nil {
		return "", err
	}
	if _, err := l.kids.start(l.prefix, nil, "wireplumber"); err != nil {
		return "", err
	}
	return l.start("wayland-0", "mutter", "--headless", "--wayland", "--no-x11", "--virtual-monitor", "1920x1080")
}
