package api

import (
	"context"
	"errors"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/view"
)

func TestTheOldestOfTooManyFollowsEnds(t *testing.T) {
	t.Parallel()
	c := newController(t)
	c.Device("cam", "cam")
	c.Device("box", "box")
	follow := func(name string) (next func() error) {
		t.Helper()
		stream, err := rpc.Open(c.as(c.Node(name)).Follow(c.patient(), &warrenv1.FollowRequest{Format: view.Format}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = stream.Close() })
		next = func() error {
			if stream.Receive() {
				return nil
			}
			return stream.Err()
		}
		if err := next(); err != nil {
			t.Fatal(err)
		}
		return next
	}
	other := follow("box")
	streams := make([]func() error, maxStreamsPerMember+1)
	for i := range streams {
		streams[i] = follow("cam")
	}
	err := streams[0]()
	if fault.KindOf(err) != fault.Unavailable || !strings.Contains(err.Error(), "follows in 4 newer streams") {
		t.Errorf("the oldest stream: %v", err)
	}
	c.Device("tv", "tv")
	for i, next := range append(streams[1:], other) {
		if err := next(); err != nil {
			t.Errorf("stream %d of those that may live: %v", i+1, err)
		}
	}
}

func TestFollowsAreBoundedInAll(t *testing.T) {
	t.Parallel()
	var f streamSet
	ctx := t.Context()
	leaves := make([]func(), 0, maxStreams)
	for i := range maxStreams {
		_, leave, err := f.add(ctx, identity.NodeID{byte(i), byte(i >> 8)})
		if err != nil {
			t.Fatalf("stream %d: %v", i, err)
		}
		leaves = append(leaves, leave)
	}
	late := identity.NodeID{15: 1}
	_, _, err := f.add(ctx, late)
	if fault.KindOf(err) != fault.Unavailable || !strings.Contains(fault.Format(err), "already serves 16384 streams; try: another controller") {
		t.Errorf("one too many: %v", err)
	}
	// Whose streams they are does not matter for one's own newest.
	if _, _, err := f.add(ctx, identity.NodeID{1}); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("a second stream of a member when all is full: %v", err)
	}
	leaves[7]()
	leaves[7]() // twice is once
	if _, _, err := f.add(ctx, late); err != nil {
		t.Errorf("after one left: %v", err)
	}
	if _, _, err := f.add(ctx, identity.NodeID{15: 2}); err == nil {
		t.Error("one leave made room for two")
	}
	for _, leave := range leaves {
		leave()
	}
	if f.total != 1 || len(f.members) != 1 {
		t.Errorf("%d streams of %d members after all but one left", f.total, len(f.members))
	}
}

func TestAReplacedFollowLeavesOnce(t *testing.T) {
	t.Parallel()
	var f streamSet
	id := identity.NodeID{1}
	first, leave, err := f.add(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	for range maxStreamsPerMember {
		if _, _, err := f.add(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	}
	var cause *fault.Error
	if first.Err() == nil || !errors.As(context.Cause(first), &cause) {
		t.Errorf("the oldest lives on: %v", context.Cause(first))
	}
	leave()
	if f.total != maxStreamsPerMember || len(f.members[id]) != maxStreamsPerMember {
		t.Errorf("%d streams, %d of the member; want %d", f.total, len(f.members[id]), maxStreamsPerMember)
	}
}
