//go:build linux

package x11

import (
	"context"
	"strings"
	"testing"

	"warren/internal/waittest"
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
