package wayland

import (
	"bytes"
	"image"
	"image/color"
	"path"
	"slices"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/keys"
	"warren/session/screen/notice"
	"warren/session/screen/words"
)

// This file has what holds on every compositor.

var usualSize = image.Pt(800, 600)

// onEach runs a test on sway, Mutter and KWin, each with one monitor of the usual size.
func onEach(t *testing.T, test func(*testing.T, *desktop)) {
	t.Run("sway", func(t *testing.T) { test(t, startSway(t, 1)) })
	t.Run("mutter", func(t *testing.T) { test(t, startMutter(t).desktop) })
	t.Run("kwin", func(t *testing.T) { test(t, startKWin(t, "us", "--xwayland").desktop) })
}

func TestThePictureIsExactAndFollowsChanges(t *testing.T) {
	onEach(t, func(t *testing.T, d *desktop) {
		p := d.startPainter(0, 40)
		first, second := d.control(), d.control()
		first.point(image.Pt(5, 5), 0)
		first.seesExactly(0, usualSize, 40)
		for seed := byte(48); seed <= 200; seed += 8 {
			p.repaint(seed)
		}
		first.seesExactly(0, usualSize, 200)
		second.seesExactly(0, usualSize, 200)
		first.until("the list of displays", func() bool {
			names := func(other *warrenv1.ScreenDisplay) bool { return other.GetName() == d.name() }
			return first.ready.GetDisplay() == d.name() && first.ready.GetOwner() != "" && slices.ContainsFunc(first.ready.GetDisplays(), names)
		})
		open, _ := d.backend().Look(t.Context())
		kind := map[string]string{"sway": "sway", "mutter": "GNOME", "kwin": "KDE"}[path.Base(t.Name())]
		if !slices.Contains(open, d.name()+" ("+kind+" on Wayland)") {
			t.Errorf("Look finds %q", open)
		}
	})
}

func TestKeysArriveAsTheTechnicianMeansThem(t *testing.T) {
	onEach(t, func(t *testing.T, d *desktop) {
		w := d.control()
		window := d.startTypist()
		w.write("aZ@~ 1")
		// A German keyboard needs Shift for the slash, and the device's does not.
		shift := uint32(keys.FlagShift)
		w.key("ShiftLeft", "Shift", true, shift)
		w.key("Digit7", "/", true, shift)
		w.key("KeyB", "B", true, shift)
		w.key("ShiftLeft", "Shift", false, 0)
		w.key("KeyC", "c", true, 0)
		w.input(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Special{Special: "ctrl-a"}})
		w.write(".")
		waittest.Until(t, "the last key arrives", func() bool { return strings.HasSuffix(window.text(), ".") })
		if got := window.text(); got != "aZ@~ 1/Bc\x01." {
			t.Errorf("the window read %q", got)
		}
	})
}

func TestTheNoticeLeavesTheKeyboardWhereItIs(t *testing.T) {
	onEach(t, func(t *testing.T, d *desktop) {
		if d.window != "" {
			t.Skip("the picture of a window does not show the notice")
		}
		person := d.person()
		window := d.startTypist()
		b := d.backend()
		_, back := b.bannerRows.Take(d.name()) // the first row has the notice of the person's stand-in
		defer back()
		view, _ := kindsOf(b)
		w := d.connect(view, session.Rights{})
		banner, err := notice.NewBanner(screen.Watching{Technician: "tess"})
		d.must(err)
		frame := notice.InRow(image.Rectangle{Max: usualSize}, banner.Size, 1).Add(image.Pt(banner.Size.X/2, 0))
		w.until("the notice", func() bool {
			return w.picture != nil && w.picture.NRGBAAt(frame.X, frame.Y) == color.NRGBA(notice.Alarm())
		})
		person.write("still here")
		waittest.Until(t, "the keys arrive", func() bool { return window.text() == "still here" })
	})
}

func TestButtonsAndTheWheel(t *testing.T) {
	onEach(t, func(t *testing.T, d *desktop) {
		p := d.startPainter(0, 40)
		w := d.control()
		w.seesQuarters(0, usualSize, 40)
		at := image.Pt(300, 200)
		hover(w, p, at)
		for bit := range 5 {
			w.click(at, 1<<bit)
		}
		w.input(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Wheel{Wheel: &warrenv1.ScreenWheel{Dx: -120, Dy: 240}}})
		p.until("the wheel turns down and left", func() bool { return p.scrolls[0] > 0 && p.scrolls[1] < 0 })
		p.until("left, middle, right, back and forward", func() bool {
			return slices.Equal(p.presses, []press{{0x110, at}, {0x112, at}, {0x111, at}, {0x113, at}, {0x114, at}})
		})

		w.point(at, 1)
		p.until("the button is down", func() bool { return p.held == 1 })
		w.leave()
		p.until("the button comes up with the end of the session", func() bool { return p.held == 0 })
	})
}

// hover moves the pointer until a window has noticed it, which first has to ask for the new pointer.
func hover(w *technician, p *painter, at image.Point) {
	w.t.Helper()
	p.mu.Lock()
	p.at = image.Point{}
	p.mu.Unlock()
	p.until("the window notices the pointer", func() bool {
		w.point(at.Add(image.Pt(1, 1)), 0)
		w.point(at, 0)
		w.settle()
		return p.at != image.Point{}
	})
}

// clicksHitAllCorners checks a monitor that the painter fills, and that has so many pixels for
// each unit of the compositor.
func clicksHitAllCorners(w *technician, p *painter, monitor int, scale float64) {
	w.t.Helper()
	w.mu.Lock()
	bounds := w.monitor(monitor)
	w.mu.Unlock()
	hover(w, p, bounds.Min.Add(bounds.Size().Div(2)))
	last := bounds.Size().Sub(image.Pt(1, 1))
	var want []press
	for _, corner := range []image.Point{{}, {X: last.X}, {Y: last.Y}, last} {
		w.click(bounds.Min.Add(corner), 1)
		want = append(want, press{0x110, image.Pt(int(float64(corner.X)/scale), int(float64(corner.Y)/scale))})
	}
	p.until("four clicks", func() bool { return len(p.presses) == len(want) })
	if !slices.Equal(p.presses, want) {
		w.t.Errorf("monitor %d got %v, want %v", monitor, p.presses, want)
	}
}

func TestTheClipboardGoesBothWays(t *testing.T) {
	onEach(t, func(t *testing.T, d *desktop) {
		keyboard := d.control() // wl-copy needs a seat with a keyboard on GNOME
		d.start("wl-copy", "--foreground", "from before the session")
		keyboard.until("the first copy", func() bool { return string(keyboard.copied) == "from before the session" })
		w := d.control()
		_, control := kindsOf(d.backend())
		forbidden := d.connect(control, session.Rights{})
		forbidden.until("a picture", func() bool { return forbidden.picture != nil })

		text := strings.Repeat("Grüße, 日本\n", 20_000)
		w.copy(copies.Content{Mime: copies.Text, Data: []byte(text)})
		waittest.Until(t, "the text can be pasted", func() bool { return d.run("wl-paste", "--no-newline") == text })
		forbidden.copy(copies.Content{Mime: copies.Text, Data: []byte("not allowed")})
		forbidden.isTold(words.NoCopyIn)

		picture := []byte("\x89PNG\r\n\x1a\nand so on")
		d.start("sh", "-c", "exec wl-copy --foreground --type image/png < "+d.write("picture", string(picture)))
		w.until("the picture", func() bool { return bytes.Equal(w.copied, picture) })
		d.start("sh", "-c", "head -c 9000000 /dev/zero | tr '\\0' a | wl-copy --foreground --type text/plain")
		w.isTold(words.CopyStaysThere)

		w.until("the audit log", func() bool {
			copied := slices.DeleteFunc(slices.Clone(w.audit), func(line string) bool { return !strings.HasPrefix(line, "copied") })
			return slices.Equal(copied, []string{"copied text, 320000 bytes, to the device", "copied a picture, 17 bytes, from the device"})
		})
		forbidden.until("nothing was copied", func() bool { return forbidden.copied == nil })
	})
}

// person is a session of another node, which stands in for the hand of whoever sits at the desktop.
func (d *desktop) person() *technician {
	w := d.control()
	w.point(image.Pt(5, 300), 0)
	return w
}

// clicksUntil clicks again and again, since a question ignores early answers.
func (w *technician) clicksUntil(other *technician, at image.Point, what string, holds func() bool) {
	w.t.Helper()
	other.until(what, func() bool {
		w.point(at.Add(image.Pt(1, 0)), 0)
		w.click(at, 1)
		w.settle()
		return holds()
	})
}

func middle(r image.Rectangle) image.Point { return r.Min.Add(r.Size().Div(2)) }

func TestThePersonIsAskedAndCanStop(t *testing.T) {
	onEach(t, func(t *testing.T, d *desktop) {
		person := d.person()
		question := usualSize.Sub(notice.QuestionSize()).Div(2)
		view, _ := kindsOf(d.backend())
		refused := d.connect(view, session.Rights{Consent: true})
		person.clicksUntil(refused, question.Add(middle(notice.DenyButton())), "a no", func() bool { return refused.ended != "" })
		refused.endsWith(words.SaidNo)
		if refused.ready != nil {
			t.Error("the picture began without consent")
		}

		// The person's own stand-in has a notice in the first row.
		b := d.backend()
		_, back := b.bannerRows.Take(d.name())
		defer back()
		view, _ = kindsOf(b)
		w := d.connect(view, session.Rights{Consent: true})
		person.clicksUntil(w, question.Add(middle(notice.AllowButton())), "a picture", func() bool { return w.picture != nil })
		banner, err := notice.NewBanner(screen.Watching{Technician: "tess"})
		d.must(err)
		stop := notice.InRow(image.Rectangle{Max: usualSize}, banner.Size, 1).Add(middle(banner.Stop))
		person.clicksUntil(w, stop, "the end", func() bool { return w.ended != "" })
		w.endsWith(words.Stopped)
	})
}

func TestTheDisplayEndsWithItsCompositor(t *testing.T) {
	onEach(t, func(t *testing.T, d *desktop) {
		w := d.control()
		d.compositor.stop()
		w.endsWith(words.DisplayEnded)
	})
}
