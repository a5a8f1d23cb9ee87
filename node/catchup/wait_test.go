package catchup_test

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/node/catchup"
	"warren/node/host/hosttest"
	"warren/node/statedir"
)

func TestExpiredAndNewlyLearntMembersCountInTheMajority(t *testing.T) {
	w := hosttest.New(t)
	pc := w.Device("pc", "pc")
	w.RevokeNode(w.Device("stolen", "stolen"))
	expiry := time.Now().Unix() + 2
	expired := w.Device("expired", "expired", func(d *warrenv1.DeviceRecord) { d.NotAfter = expiry })
	waittest.Until(t, "the membership expires", func() bool { return time.Now().After(expired.NotAfter) })

	collector := catchup.New(catchup.Config{
		Self: w.Self, View: w.View, Log: slog.New(slog.DiscardHandler),
		Rescue: statedir.Rescue{Time: time.Now(), Pending: true, Answered: []string{pc.ID.String()}},
	})
	want := func(needed uint32, missing ...string) {
		t.Helper()
		awaited := collector.Awaited()
		if names := catchup.MissingNames(awaited, w.Host.Machine.Shown()); awaited.GetNeeded() != needed || !slices.Equal(names, missing) {
			t.Errorf("it waits for %d of %q, want %d of %q", awaited.GetNeeded(), names, needed, missing)
		}
	}
	want(1, "expired")

	w.Device("new-1", "new-1")
	w.Device("new-2", "new-2")
	want(2, "expired", "new-1", "new-2")
}
