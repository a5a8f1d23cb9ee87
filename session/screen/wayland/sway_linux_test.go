package wayland

import (
	"errors"
	"fmt"
	"image"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/words"
	"warren/session/sessiontest"
)

func TestSwayTypesAnyScript(t *testing.T) {
	sessiontest.NoLeaks(t)
	d := startSway(t, 1, "input * xkb_layout de")
	w := d.control()
	window := d.startTypist()
	// More different characters than there are spare keys.
	var text strings.Builder
	text.WriteString("yzäÄж€")
	for r := rune(0x4e00); r < 0x4e00+300; r++ {
		text.WriteRune(r)
	}
	w.write(text.String() + "ä.")
	waittest.Until(t, "the last key arrives", func() bool { return strings.HasSuffix(window.text(), ".") })
	if got := window.text(); got != text.String()+"ä." {
		t.Errorf("the window read %q", got)
	}
}

func TestSwayMonitorsWithDifferentScales(t *testing.T) {
	d := startSway(t, 2, "output HEADLESS-1 position 0 0", "output HEADLESS-2 mode 1000x800 scale 2 position 800 100")
	w := d.control()
	// The order in which sway announces its monitors differs between releases.
	var first int
	w.until("the monitors", func() bool {
		first = slices.IndexFunc(w.ready.GetMonitors(), func(m *warrenv1.ScreenMonitor) bool { return m.GetName() == "HEADLESS-1" })
		return first >= 0
	})
	second := 1 - first
	left, right := d.startPainter(first, 40), d.startPainter(second, 120)
	w.seesQuarters(first, usualSize, 40)
	w.seesQuarters(second, image.Pt(1000, 800), 120)
	clicksHitAllCorners(w, left, first, 1)
	clicksHitAllCorners(w, right, second, 2)

	// A single monitor's clicks count from its own corner.
	id := uint32(second + 1)
	w.input(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_View{View: &warrenv1.ScreenView{Monitor: id}}})
	w.until("the second monitor alone", func() bool { return w.ready.GetMonitor() == id && w.picture != nil })
	w.point(image.Pt(100, 200), 0)
	right.until("the pointer is on it", func() bool { return right.at == image.Pt(50, 100) })
}

func TestSwayMonitorsThatTurnAndCome(t *testing.T) {
	d := startSway(t, 1)
	p := d.startPainter(0, 40)
	w := d.control()
	for i, transform := range []string{"90", "180", "270", "flipped", "flipped-90", "flipped-180", "flipped-270", "normal"} {
		d.run("swaymsg", "output HEADLESS-1 transform "+transform)
		size := usualSize
		if i%2 == 0 {
			size = image.Pt(size.Y, size.X)
		}
		seed := byte(48 + 8*i)
		p.repaint(seed)
		w.seesQuarters(0, size, seed)
	}
	d.run("swaymsg", "create_output")
	w.until("a second monitor", func() bool { return len(w.ready.GetMonitors()) == 2 })
}

func TestSwayNamesAMonitorThatIsSwitchedOff(t *testing.T) {
	d := startSway(t, 1)
	p := d.startPainter(0, 40)
	w := d.control()
	w.seesQuarters(0, usualSize, 40)
	d.run("swaymsg", "output HEADLESS-1 dpms off")
	if !strings.Contains(d.run("swaymsg", "-r", "-t", "get_outputs"), `"power": false`) {
		t.Skip("sway 1.7 cannot switch off a headless monitor")
	}
	w.isTold(words.MonitorOff)

	// sway 1.10 drops the first frame of a monitor that is switched on, and draws the next one when
	// something changes.
	p.repaint(120)
	d.run("swaymsg", "output HEADLESS-1 dpms on")
	pointer := image.Pt(100, 100)
	w.until("the new pattern", func() bool {
		pointer.X ^= 1
		w.point(pointer, 0)
		return w.hasQuarters(0, usualSize, 120)
	})
}

func TestSwayWithoutAMonitorSaysSo(t *testing.T) {
	d := startSway(t, 0)
	d.wanted = d.name()
	view, _ := kindsOf(d.backend())
	d.connect(view, session.Rights{}).endsWith(words.NoMonitors)
}

func TestWithoutXwaylandOnlyAnOptionalNoticeGivesAPicture(t *testing.T) {
	d := startSway(t, 1, "xwayland disable")
	view, _ := kindsOf(d.backend())
	refused := d.connect(view, session.Rights{})
	refused.endsWith(words.NoticeNeedsXwayland)
	refused.until("no picture", func() bool { return refused.picture == nil })

	allowed := d.connect(view, session.Rights{NoticeOptional: true})
	allowed.until("a picture", func() bool { return allowed.picture != nil })
	allowed.isTold(words.NoXwayland)
	d.connect(view, session.Rights{Consent: true}).endsWith(words.NoXwayland)
}

func TestConsentDoesNotPassToTheNextCompositor(t *testing.T) {
	d := startSway(t, 1)
	shown, err := d.backend().Open(t.Context(), screen.Want{})
	d.must(err)
	defer shown.Close()
	d.compositor.stop()
	d.runSway()
	if _, err := shown.Layout(); !errors.Is(err, screen.ErrGone) {
		t.Errorf("the old display gives %v", err)
	}
	d.control() // a new session needs no dialog
}

func TestTheHelperIsTheDesktopsUserAndLeavesNothingHeld(t *testing.T) {
	d := startSway(t, 1)
	p := d.startPainter(0, 40)
	for _, signal := range []syscall.Signal{syscall.SIGKILL, 0} {
		shown, err := d.backend().Open(t.Context(), screen.Want{Display: d.name()})
		d.must(err)
		taken, err := shown.Seat(t.Context(), screen.SeatOptions{})
		d.must(err)
		_, err = shown.Layout()
		d.must(err)
		helper := shown.(*display).helper
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", helper.child.Pid))
		d.must(err)
		if !strings.Contains(string(status), fmt.Sprintf("Uid:\t%[1]d\t%[1]d\t%[1]d\t%[1]d\n", d.uid)) {
			t.Errorf("the helper runs with\n%s", status)
		}
		if signal == 0 { // as if the node were killed
			p.until("the button is down", func() bool {
				d.must(taken.(*seat).Point(image.Pt(300, 300), 0))
				d.must(taken.(*seat).Point(image.Pt(301, 300), 1))
				return p.held == 1
			})
			helper.channel.conn.Close()
			p.until("the button is up", func() bool { return p.held == 0 })
		} else {
			d.must(helper.child.Signal(signal))
		}
		waittest.Until(t, "the display is gone", func() bool {
			_, err := shown.Damage()
			return errors.Is(err, screen.ErrGone)
		})
		d.must(errors.Join(taken.Close(), shown.Close()))
	}
}

// refusalOf opens a desktop by its name, and returns why it cannot be shown.
func refusalOf(t *testing.T, b *Backend, name string) *screen.Unavailable {
	t.Helper()
	var no *screen.Unavailable
	if _, err := b.Open(t.Context(), screen.Want{Display: name}); !errors.As(err, &no) || !no.Exists {
		t.Fatalf("opening gives %v", err)
	}
	return no
}

func TestALoginScreenIsNamed(t *testing.T) {
	d := startSway(t, 1)
	b := d.backend()
	d.logIn("greeter")
	no := refusalOf(t, b, d.name())
	if no.Said.Code != words.LoginScreen || slices.ContainsFunc(no.Displays, func(other screen.Named) bool { return other.Name == d.name() }) {
		t.Errorf("%v, with the displays %v", no, no.Displays)
	}
}

func TestAnUnknownCompositorIsNamed(t *testing.T) {
	needtest.Programs(t, "weston")
	d := newDesktop(t)
	d.start("weston", "--backend=headless-backend.so", "--no-config", "--socket=wayland-0")
	d.listens("wayland-0")
	waittest.Until(t, "Weston listens", func() bool { return len(d.backend().machine.findEndpoints(t.Context())) == 1 })
	if no := refusalOf(t, d.backend(), d.name()); no.Error() != words.UnknownCompositor.Say("weston").String() {
		t.Error(no)
	}
}
