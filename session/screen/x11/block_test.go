//go:build linux

package x11

import (
	"context"
	"image"
	"strings"
	"testing"

	"github.com/jezek/xgb/composite"

	"warren/internal/testing/waittest"
)

// The browser test "safeguards" has a person whose keys and mouse are blocked.

func TestABlockHoldsTheDevicesWhileItsNoticeIsThere(t *testing.T) {
	s := startServer(t, "-screen", "0", "1024x768x24")
	if err := s.link.openInput(); err != nil {
		t.Fatal(err)
	}
	attached := func() int {
		ids, err := s.link.attachedDevices()
		if err != nil {
			t.Fatal(err)
		}
		return len(ids)
	}

	d := s.open(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	began := make(chan error, 2)
	go func() { began <- d.Block(ctx, anna(true), func() { began <- nil }) }()
	if err := answered(t, began); err != nil || attached() != 0 || len(s.own(t)) != 1 {
		t.Fatalf("the block gives %v, and leaves %d devices under the notices %v", err, attached(), s.own(t))
	}

	cancel()
	waittest.Until(t, "the keyboard and the mouse are back", func() bool { return attached() == 2 && len(s.own(t)) == 0 })
}

func TestNoBlockWithoutAVisibleNotice(t *testing.T) {
	tooNarrow := startServer(t, "-screen", "0", "200x200x24")
	err := tooNarrow.open(t).Block(waittest.Context(t), anna(true), func() { t.Error("the block has begun") })
	if err == nil || !strings.Contains(err.Error(), "not in full view") {
		t.Errorf("the block gives %v", err)
	}
}

func TestABlockEndsWhenACompositingManagerHidesItsNotice(t *testing.T) {
	s := startServer(t, "-screen", "0", "1024x768x24")
	d := s.open(t)
	outcome := make(chan error, 2)
	go func() { outcome <- d.Block(t.Context(), anna(true), func() { outcome <- nil }) }()
	if err := answered(t, outcome); err != nil {
		t.Fatal(err)
	}

	// The windows now go to buffers, which this manager never paints.
	if err := s.link.openExtension("Composite"); err != nil {
		t.Fatal(err)
	}
	composite.RedirectSubwindows(s.link.Conn, s.link.screen.Root, composite.RedirectManual)
	s.fill(t, image.Rect(0, 0, 1024, 768), 0x202020)
	if err := answered(t, outcome); err == nil || !strings.Contains(err.Error(), "not in full view") {
		t.Errorf("the block gives %v", err)
	}
}
