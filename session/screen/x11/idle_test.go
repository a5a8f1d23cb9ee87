//go:build linux

package x11

import (
	"image"
	"image/color"
	"testing"

	"github.com/jezek/xgb/xproto"

	"warren/internal/testing/waittest"
	"warren/session"
)

func TestTheNoticeFollowsTheMonitor(t *testing.T) {
	s := startServer(t, "-screen", "0", "2560x1440x24")
	d := s.open(t)
	go func() { _ = d.Tell(t.Context(), anna(true), func(bool) {}) }()
	waittest.Until(t, "the notice is there", func() bool { return len(s.own(t)) == 1 })

	for _, size := range []image.Point{{1060, 700}, {320, 480}} {
		if _, err := d.Layout(); err != nil {
			t.Fatal(err)
		}
		if err := d.Resize(size); err != nil {
			t.Fatal(err)
		}
		waittest.Until(t, "as much of it as fits is in view, with its button", func() bool {
			at := s.own(t)[0]
			return at.Max.X <= size.X && at.Intersect(image.Rectangle{Max: size}).Dx() == min(at.Dx(), size.X)
		})
	}
}

func TestControlEndsTheScreenSaver(t *testing.T) {
	s := startServer(t, "-screen", "0", "320x240x24")
	xproto.ChangeWindowAttributes(s.link.Conn, s.link.screen.Root, xproto.CwBackPixel, []uint32{0})
	id, err := xproto.NewWindowId(s.link.Conn)
	if err != nil {
		t.Fatal(err)
	}
	xproto.CreateWindow(s.link.Conn, 0, id, s.link.screen.Root, 0, 0, 50, 50, 0, xproto.WindowClassInputOutput, 0, xproto.CwBackPixel, []uint32{0x00ff00})
	xproto.MapWindow(s.link.Conn, id)
	showsWindow := func() bool { return has(s.shot(t, "saver", image.Rect(0, 0, 50, 50)), color.RGBA{G: 255, A: 255}) > 0 }

	xproto.SetScreenSaver(s.link.Conn, 600, 0, xproto.BlankingNotPreferred, xproto.ExposuresAllowed)
	xproto.ForceScreenSaver(s.link.Conn, xproto.ScreenSaverActive)
	s.open(t)
	if showsWindow() {
		t.Fatal("the screen is not blank while it is only viewed")
	}

	s.sit(t, session.Rights{}, nil)
	waittest.Until(t, "the screen is awake", showsWindow)
}
