package wayland

import (
	"image"
	"os"
	"strings"
	"testing"

	"github.com/godbus/dbus/v5"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen/words"
)

// arrange puts Mutter's two monitors side by side, and scales the second.
func (g *services) arrange(scale float64) {
	g.t.Helper()
	const name = "org.gnome.Mutter.DisplayConfig"
	config := g.bus.Object(name, "/org/gnome/Mutter/DisplayConfig")
	state := config.Call(name+".GetCurrentState", 0)
	g.must(state.Err)
	type monitor struct {
		Connector, Mode string
		Properties      map[string]dbus.Variant
	}
	type logical struct {
		X, Y      int32
		Scale     float64
		Transform uint32
		Primary   bool
		Monitors  []monitor
	}
	all := []logical{{Scale: 1, Primary: true}, {X: int32(usualSize.X), Scale: scale}}
	for i, described := range state.Body[1].([][]any) {
		all[i].Monitors = []monitor{{Connector: described[0].([]any)[0].(string), Mode: described[1].([][]any)[0][0].(string)}}
	}
	const temporary = uint32(1)
	g.must(config.Call(name+".ApplyMonitorsConfig", 0, state.Body[0], temporary, all, map[string]dbus.Variant{}).Err)
}

func TestMutterMonitorsWithDifferentScales(t *testing.T) {
	g := newServices(t, "GNOME")
	// Without Xwayland, no notice covers a corner.
	g.startCompositor("mutter", "--headless", "--wayland", "--no-x11", "--virtual-monitor", "800x600", "--virtual-monitor", "1600x1200")
	w := g.control()
	g.arrange(2) // during the session, which is no reason to end it
	w.until("the new arrangement", func() bool { return w.monitor(1).Min.X == 2*usualSize.X })
	left, right := g.startPainter(0, 40), g.startPainter(1, 120)
	w.seesQuarters(0, usualSize, 40)
	w.seesQuarters(1, image.Pt(1600, 1200), 120)
	clicksHitAllCorners(w, left, 0, 1)
	clicksHitAllCorners(w, right, 1, 2)
}

func TestMutterMonitorsThatChangeTogetherDoNotFreeze(t *testing.T) {
	g := newServices(t, "GNOME")
	g.startCompositor("mutter", "--headless", "--wayland", "--no-x11", "--virtual-monitor", "800x600", "--virtual-monitor", "800x600")
	g.arrange(1)
	left := g.startPainter(0, 0)
	right := g.startPainter(1, 0)
	w := g.control()

	for seed := byte(8); seed < 240; seed += 8 {
		left.repaint(seed)
		right.repaint(seed)
		w.seesQuarters(0, usualSize, seed)
		w.seesQuarters(1, usualSize, seed)
	}
}

func TestMutterWithoutAMonitorGetsOne(t *testing.T) {
	g := newServices(t, "GNOME")
	g.startCompositor("mutter", "--headless", "--wayland")
	w := g.control()
	g.startPainter(0, 40)
	w.seesExactly(0, image.Pt(1000, 700), 40)
}

func TestMutterSendsThePointersShapeAndNamesItsLimit(t *testing.T) {
	g := startMutter(t)
	w := g.control()
	w.until("a shape", func() bool {
		w.point(image.Pt(300, 300), 0)
		w.point(image.Pt(310, 300), 0)
		return w.cursors > 0
	})
	w.write("ж")
	w.isTold(words.LayoutOnly)
}

func TestAPictureNeverFreezesWhenPipeWireEnds(t *testing.T) {
	g := startMutter(t)
	g.wanted = g.name()
	p := g.startPainter(0, 40)
	w := g.control()
	g.wireplumber.stop()
	w.endsWith(words.NoPicture)

	g.wireplumber = g.start("wireplumber")
	w = g.control()
	g.pipewire.stop()
	w.endsWith(words.NoCapture)

	g.wireplumber.stop()
	g.startPipeWire()
	p.repaint(120)
	g.control().seesExactly(0, usualSize, 120)
}

// fakeGDM answers for the display manager, without which GNOME Shell has no lock screen.
type fakeGDM struct{}

func (fakeGDM) Get(_, _ string) (dbus.Variant, *dbus.Error) { return dbus.MakeVariant("43.0"), nil }

// startShell starts GNOME Shell inside Xvfb, since a headless one lets a locked screen be seen.
func startShell(t *testing.T, others ...func(*testing.T, *dbus.Conn)) *services {
	t.Helper()
	g := newServices(t, "GNOME")
	for _, startService := range others {
		startService(t, g.bus)
	}
	needtest.Programs(t, "gnome-shell", "Xvfb")
	if _, err := os.Stat("/run/systemd/seats"); err != nil {
		needtest.Missing(t, "/run/systemd/seats")
	}
	g.must(g.bus.Export(fakeGDM{}, "/org/gnome/DisplayManager/Manager", "org.freedesktop.DBus.Properties"))
	_, err := g.bus.RequestName("org.gnome.DisplayManager", 0)
	g.must(err)
	server := g.start("sh", "-c", "exec Xvfb -displayfd 1 -screen 0 800x600x24 -nolisten tcp 2>/dev/null")
	waittest.Until(t, "Xvfb listens", func() bool { return strings.HasSuffix(server.said(), "\n") })
	g.env = append(g.env, "DISPLAY=:"+strings.TrimSpace(server.said()))
	g.startCompositor("gnome-shell", "--nested", "--wayland", "--no-x11", "--unsafe-mode")
	waittest.Until(t, "the shell has started", func() bool { return strings.Contains(g.compositor.said(), "GNOME Shell started") })
	return g
}

// evaluate runs JavaScript in the shell, and returns its result as JSON.
func (g *services) evaluate(script string) string {
	g.t.Helper()
	var ok bool
	var result string
	g.must(g.bus.Object("org.gnome.Shell", "/org/gnome/Shell").Call("org.gnome.Shell.Eval", 0, script).Store(&ok, &result))
	if !ok {
		g.t.Fatalf("%s: %s", script, result)
	}
	return result
}

func TestGNOMEShellLocksAndStops(t *testing.T) {
	g := startShell(t)
	g.wanted = g.name()
	_, control := kindsOf(g.backend())
	w := g.connect(control, session.Rights{})
	w.until("a picture", func() bool { return w.picture != nil })

	g.evaluate("Main.screenShield.lock(false)")
	w.endsWith(words.Locked)
	g.connect(control, session.Rights{}).endsWith(words.Locked)
	if _, why := g.backend().Look(t.Context()); !isUnavailableBecause(why, words.Locked) {
		t.Errorf("Look says %v", why)
	}
	if locked := g.evaluate("Main.screenShield.locked"); locked != "true" {
		t.Errorf("the screen's lock is %s", locked)
	}

	g.evaluate("Main.screenShield.deactivate(false)")
	waittest.Until(t, "the screen is unlocked", func() bool { return g.evaluate("Main.sessionMode.isLocked") == "false" })
	w = g.connect(control, session.Rights{})
	w.until("a picture", func() bool { return w.picture != nil })

	// What the indicator in the top bar does must not be undone by connecting again.
	g.evaluate("Main.panel.statusArea.screenSharing._stopSharing()")
	w.endsWith(words.Stopped)
	g.connect(control, session.Rights{}).endsWith(words.JustSaidNo)
}
