package wayland

import (
	"image"
	"image/color"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen/internal/logind"
	"warren/session/screen/internal/logind/logindtest"
	"warren/session/screen/notice"
	"warren/session/screen/words"
)

// timeControl opens a session with control, and logs how long its picture took.
func (d *desktop) timeControl(state string) *technician {
	began := time.Now()
	w := d.control()
	d.t.Logf("the picture of a screen that is %s took %v", state, time.Since(began))
	return w
}

func TestControlWakesSwaysMonitors(t *testing.T) {
	d := startSway(t, 1)
	d.startPainter(0, 40)
	isOff := func() bool { return strings.Contains(d.run("swaymsg", "-r", "-t", "get_outputs"), `"power": false`) }
	d.run("swaymsg", "output HEADLESS-1 dpms off")
	if !isOff() {
		t.Skip("sway 1.7 cannot switch off a headless monitor")
	}

	view, _ := kindsOf(d.backend())
	d.connect(view, session.Rights{}).endsWith(words.Asleep)
	if usable, _ := d.backend().Look(t.Context()); len(usable) == 0 || !strings.Contains(usable[0], "asleep") || !isOff() {
		t.Errorf("looking gives %q, and the monitor is off: %t", usable, isOff())
	}

	d.timeControl("asleep").seesQuarters(0, usualSize, 40)
	d.timeControl("awake")
}

func TestControlEndsSwaysIdleTime(t *testing.T) {
	needtest.Programs(t, "swayidle")
	d := startSway(t, 1)
	d.start("swayidle", "timeout", "1", "touch idle", "resume", "touch resumed")
	d.await("idle")
	d.control()
	d.await("resumed")
}

func TestTheNoticeFollowsSwaysMonitor(t *testing.T) {
	d := startSway(t, 1, "output * mode 2560x1440")
	w := d.control()
	for _, step := range []struct {
		change string
		size   image.Point
	}{{"scale 1", image.Pt(2560, 1440)}, {"mode 1024x640", image.Pt(1024, 640)}, {"transform 90 scale 2", image.Pt(640, 1024)}} {
		d.run("swaymsg", "output HEADLESS-1 "+step.change)
		w.until("the Stop button after "+step.change, func() bool {
			if w.picture == nil || w.picture.Rect.Size() != step.size {
				return false
			}

			red := 0
			for x := range step.size.X {
				if w.picture.NRGBAAt(x, 28) == color.NRGBA(notice.Alarm()) {
					red++
				}
			}
			return red > 50
		})
	}
}

func TestABlankGNOMEIsWokenButNeverUnlocked(t *testing.T) {
	g := startShell(t, logindtest.StartFake)
	g.wanted = g.name()
	view, control := kindsOf(g.backend())
	g.evaluate("Main.screenShield.activate(false)")
	g.connect(view, session.Rights{}).endsWith(words.Asleep)
	first := g.timeControl("asleep")
	second := g.timeControl("awake")

	// A session that is left open must not keep the screen awake, or it would never lock.
	g.evaluate("Main.screenShield.activate(false)")
	first.endsWith(words.Asleep)
	second.endsWith(words.Asleep)
	first = g.control()

	// The running session tries to capture again at the very moment of the lock.
	g.evaluate("Main.screenShield.connect('locked-changed', shield => { global.wasUnlocked ||= !shield.locked })")
	g.evaluate("Main.screenShield.lock(false)")
	first.endsWith(words.Locked)
	g.connect(control, session.Rights{}).endsWith(words.Locked)
	if g.evaluate("global.wasUnlocked") != "false" {
		t.Error("the screen was unlocked")
	}

	g.evaluate("Main.screenShield.deactivate(false)")
	waittest.Until(t, "the screen is unlocked", func() bool { return g.evaluate("Main.sessionMode.isLocked") == "false" })
	_, err := g.bus.ReleaseName("org.freedesktop.login1")
	g.must(err)
	g.evaluate("Main.screenShield.activate(false)")
	g.connect(control, session.Rights{}).endsWith(words.Locked) // without logind, blank and locked look alike
}

func TestALogindThatIsYoungerThanGNOMEIsNotBelieved(t *testing.T) {
	g := newServices(t, "GNOME")
	logindtest.StartFake(t, g.bus)
	logins, err := logind.Connect("unix:path=" + filepath.Join(g.folder, "bus"))
	g.must(err)
	defer logins.Close()

	// The fake runs in this process, which is younger than process 1 and older than PipeWire.
	if _, err := logins.WatchLock(t.Context(), int32(g.pipewire.cmd.Process.Pid), ""); err != nil {
		t.Errorf("an older logind gives %v", err)
	}
	if _, err := logins.WatchLock(t.Context(), 1, ""); err == nil {
		t.Error("a logind that may have forgotten a lock is believed")
	}
}
