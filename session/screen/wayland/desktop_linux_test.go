package wayland

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session/screen/wayland/wire"
)

// This file starts Debian's compositors without a screen.

func TestMain(m *testing.M) {
	if code, ours := RunHelper(os.Args); ours {
		os.Exit(code)
	}
	if len(os.Args) == 4 && os.Args[1] == liarWord {
		lie(os.Args[2])
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// desktop is a user's runtime folder and the programs that run in it. Under root they run as nobody.
type desktop struct {
	t          *testing.T
	root       string // stands for /run/user
	folder     string
	uid        int
	socket     string
	env        []string
	helper     string // the path of this program
	compositor *program
	// wanted is the display that technicians ask for. Without one, a desktop that is refused gives
	// way to any X display of the machine, such as another test's.
	wanted string
	// withoutXwayland gives all technicians a grant in which the notice is optional.
	withoutXwayland bool
	// window is what KWin shows in place of its monitor. painted is called with each painter's title.
	window  string
	painted func(title string)
}

type program struct {
	cmd *exec.Cmd
	mu  sync.Mutex
	out bytes.Buffer
}

func (p *program) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out.Write(b)
}

func (p *program) said() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out.String()
}

// stop ends the program and its children. SIGTERM lets a compositor remove its X sockets.
func (p *program) stop() {
	if p.cmd.ProcessState != nil {
		return
	}
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	// Mutter never ends if the signal comes while Xwayland starts.
	late := time.AfterFunc(5*time.Second, func() { _ = p.cmd.Process.Kill() })
	defer late.Stop()
	_ = p.cmd.Wait()
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
}

func newDesktop(t *testing.T) *desktop {
	t.Helper()
	root, err := os.MkdirTemp("", "wayland") //nolint:usetesting // another user has to enter it, and sockets need short paths
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	d := &desktop{t: t, root: root, uid: os.Geteuid(), helper: "/proc/self/exe", painted: func(string) {}}
	if d.uid == 0 {
		d.uid = 65534
	}
	d.folder = filepath.Join(root, strconv.Itoa(d.uid))
	d.must(os.Chmod(root, 0o755))
	d.must(os.Mkdir(d.folder, 0o700))
	if os.Geteuid() == 0 {
		d.must(os.Chown(d.folder, d.uid, d.uid))

		// Xwayland needs this folder to be root's. The X server of another test's user may have made it.
		d.must(os.MkdirAll("/tmp/.X11-unix", 0o777))
		d.must(os.Chown("/tmp/.X11-unix", 0, 0))
		d.must(os.Chmod("/tmp/.X11-unix", 0o777|os.ModeSticky))
	}
	d.env = []string{"PATH=/usr/bin:/bin", "LANG=C.UTF-8", "HOME=" + d.folder, "XDG_RUNTIME_DIR=" + d.folder}
	return d
}

func (d *desktop) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// write creates a file outside the runtime folder, and returns its path.
func (d *desktop) write(name, content string) string {
	path := filepath.Join(d.root, name)
	d.must(os.MkdirAll(filepath.Dir(path), 0o755))
	d.must(os.WriteFile(path, []byte(content), 0o644))
	return path
}

func (d *desktop) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = d.env
	cmd.Dir = d.folder
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(d.uid), Gid: uint32(d.uid)}
	}
	return cmd
}

// start runs a program until the test ends.
func (d *desktop) start(args ...string) *program {
	d.t.Helper()
	p := &program{cmd: d.command(args...)}
	p.cmd.Stdout = p
	p.cmd.Stderr = p
	p.cmd.WaitDelay = 1 // its children may keep the pipe open
	d.must(p.cmd.Start())
	d.t.Cleanup(func() {
		p.stop()
		if said := p.said(); d.t.Failed() && said != "" {
			d.t.Logf("%s said:\n%s", args[0], said[max(0, len(said)-1500):])
		}
	})
	return p
}

// run returns what a program prints.
func (d *desktop) run(args ...string) string {
	d.t.Helper()
	out, err := d.command(args...).CombinedOutput()
	if err != nil {
		d.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return string(out)
}

// await waits for a file in the runtime folder, and returns its path.
func (d *desktop) await(pattern string) string {
	d.t.Helper()
	var found []string
	waittest.Until(d.t, pattern+" exists", func() bool {
		found, _ = filepath.Glob(filepath.Join(d.folder, pattern))
		return len(found) > 0
	})
	return found[0]
}

// listens notes the compositor's socket, for the programs that are started from now on.
func (d *desktop) listens(name string) {
	d.socket = d.await(name)
	d.env = append(d.env, "WAYLAND_DISPLAY="+name)
}

// backend finds only this desktop among the Wayland ones.
func (d *desktop) backend() *Backend {
	b := New(Config{Helper: []string{d.helper, "warren"}})
	b.machine = machine{runtimeDir: d.root, sessions: []string{filepath.Join(d.root, "sessions")}, env: func(string) string { return "" }, window: d.window}
	d.logIn("user")
	return b
}

// logIn writes a fake of logind's file for the desktop's session.
func (d *desktop) logIn(class string) {
	d.write("sessions/1", fmt.Sprintf("UID=%d\nACTIVE=1\nTYPE=wayland\nCLASS=%s\n", d.uid, class))
}

func (d *desktop) name() string { return fmt.Sprintf("%s@%d", filepath.Base(d.socket), d.uid) }

// startSway starts sway with monitors, and with lines of its configuration.
func startSway(t *testing.T, monitors int, config ...string) *desktop {
	t.Helper()
	needtest.Programs(t, "sway", "wev", "wl-copy", "Xwayland")
	d := newDesktop(t)
	d.env = append(d.env, "WLR_BACKENDS=headless", "WLR_RENDERER=pixman", "WLR_LIBINPUT_NO_DEVICES=1", fmt.Sprint("WLR_HEADLESS_OUTPUTS=", monitors))
	d.write("sway.conf", "default_border none\nswaybg_command -\noutput * mode 800x600\n"+strings.Join(config, "\n")+"\n")
	d.runSway()
	return d
}

func (d *desktop) runSway() {
	// With two monitors, sway 1.7 can leave one stale when it stops scanning out a full-screen window.
	d.compositor = d.start("env", "-u", "SWAYSOCK", "sway", "-D", "noscanout", "-c", filepath.Join(d.root, "sway.conf"))
	d.listens("wayland-1")
	d.env = append(d.env, "SWAYSOCK="+d.await(fmt.Sprintf("sway-ipc.*.%d.sock", d.compositor.cmd.Process.Pid)))
	// The socket's file is there a moment before sway listens on it.
	waittest.Until(d.t, "sway answers", func() bool { return d.command("swaymsg", "-t", "get_version").Run() == nil })

	// This pointer stands for a mouse. sway 1.7 can crash when its last one goes while Xwayland asks for it.
	mouse, err := wire.Dial(d.t.Context(), d.socket, func(wire.Global) {})
	d.must(err)
	d.t.Cleanup(mouse.Close)
	const createPointer = 0
	mouse.Create(mouse.BindFirst("zwlr_virtual_pointer_manager_v1", 1), createPointer, nil, wire.Object(0), wire.NewID{})
	d.must(mouse.Sync(d.t.Context()))
}

// services is a desktop with a private bus and PipeWire.
type services struct {
	*desktop
	bus                   *dbus.Conn
	pipewire, wireplumber *program
}

// busConfig starts no services, and admits the test's own user too.
const busConfig = `<busconfig><listen>unix:path=%s</listen><auth>EXTERNAL</auth><policy context="default">
<allow user="*"/><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`

func newServices(t *testing.T, kind string) *services {
	t.Helper()
	waittest.Long(t)
	needtest.Programs(t, "mutter", "pipewire", "wireplumber", "dbus-daemon", "wev", "wl-copy", "Xwayland")
	g := &services{desktop: newDesktop(t)}
	bus := filepath.Join(g.folder, "bus")
	// WirePlumber's Bluetooth part needs logind.
	g.write("config/wireplumber/bluetooth.lua.d/90-enable-all.lua", "")
	g.env = append(g.env, "DBUS_SESSION_BUS_ADDRESS=unix:path="+bus, "DBUS_SYSTEM_BUS_ADDRESS=unix:path="+bus,
		"XDG_CONFIG_HOME="+filepath.Join(g.root, "config"), "GSETTINGS_BACKEND=keyfile", "XDG_CURRENT_DESKTOP="+kind,
		"LIBGL_ALWAYS_SOFTWARE=1", "LP_NUM_THREADS=1", "NO_AT_BRIDGE=1")
	g.settings("")
	g.start("dbus-daemon", "--nofork", "--config-file="+g.write("bus.conf", fmt.Sprintf(busConfig, bus)))
	waittest.Until(t, "the bus answers", func() bool {
		var err error
		g.bus, err = dbus.Connect("unix:path=" + bus)
		return err == nil
	})
	t.Cleanup(func() { g.bus.Close() })
	g.startPipeWire()
	return g
}

func (g *services) settings(more string) {
	g.write("config/glib-2.0/settings/keyfile", "[org/gnome/mutter]\nexperimental-features=['scale-monitor-framebuffer']\n"+
		"[org/gnome/shell]\nwelcome-dialog-last-shown-version='999'\n"+more)
}

func (g *services) startPipeWire() {
	g.pipewire = g.start("pipewire")
	waittest.Until(g.t, "PipeWire answers", func() bool { return g.command("pw-cli", "info", "0").Run() == nil })
	g.wireplumber = g.start("wireplumber")
}

func (g *services) startCompositor(args ...string) {
	g.withoutXwayland = slices.Contains(args, "--no-x11")
	g.compositor = g.start(args...)
	g.listens("wayland-0")
	g.awaitName("org.gnome.Mutter.RemoteDesktop")
	g.awaitName("org.gnome.Mutter.DisplayConfig")
}

func (g *services) awaitName(name string) {
	waittest.Until(g.t, name+" is on the bus", func() bool {
		return g.bus.BusObject().Call("org.freedesktop.DBus.GetNameOwner", 0, name).Err == nil
	})
}

// startMutter starts Mutter with a monitor of the usual size.
func startMutter(t *testing.T) *services {
	t.Helper()
	g := newServices(t, "GNOME")
	g.startCompositor("mutter", "--headless", "--wayland", "--virtual-monitor", "800x600")
	return g
}

// typist is a window of wev, which prints the keys that reach it as libxkbcommon reads them.
type typist struct{ *program }

func (d *desktop) startTypist() typist {
	d.t.Helper()
	p := d.start("stdbuf", "-oL", "wev")
	waittest.Until(d.t, "the window has the keyboard", func() bool { return strings.Contains(p.said(), "wl_keyboard] enter") })
	return typist{p}
}

var keyPress = regexp.MustCompile(`key: serial: (\d+);.*\(pressed\)\n.*utf8: '((?s).*?)'\n`)

// text is what was typed. wev may bind a keyboard twice, and then prints an event twice.
func (w typist) text() string {
	var text strings.Builder
	seen := map[string]bool{}
	for _, press := range keyPress.FindAllStringSubmatch(w.said(), -1) {
		if !seen[press[1]] {
			text.WriteString(press[2])
		}
		seen[press[1]] = true
	}
	return text.String()
}
