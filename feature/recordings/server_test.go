package recordings

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/feature/recordings/recordingstest"
	"warren/internal/steady"
	"warren/node/host"
	"warren/node/host/hosttest"
	"warren/node/platform"
	"warren/node/statedir"
)

// emptyController is a fake without documents or audit records.
type emptyController struct{ host.Controller }

func (emptyController) Documents() document.Set { return document.Set{} }
func (emptyController) State() *state.State     { return state.New() }

func TestAClockThatJumpsAheadDeletesNoRecordingAtFirst(t *testing.T) {
	view := hosttest.New(t).View
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		start := func() *server {
			clock := steady.New(steady.Config{File: filepath.Join(dir, "clock"), Now: time.Now})
			machine := host.Machine{Files: statedir.At(platform.Dir(dir)), Retention: clock, View: view}
			return &server{host: &host.Host{Machine: machine, Controller: emptyController{}}}
		}
		device := recordingstest.NewDevice(t, &audit.Log{})
		device.Record("", "evidence")
		must(start().receiveBatch(t.Context(), device.Lane))

		time.Sleep(5 * 365 * 24 * time.Hour) // while the controller is down
		k := start()
		go func() {
			if err := k.cleanupLoop(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		time.Sleep(steady.MaxDoubt - time.Hour)
		if kept := must(k.Find(t.Context(), nil)).GetRecordings(); len(kept) != 1 || kept[0].GetDropped() != "" {
			t.Errorf("while the clock is in doubt, the recordings are %v", kept)
		}
		time.Sleep(2 * time.Hour)
		if kept := must(k.Find(t.Context(), nil)).GetRecordings(); len(kept) != 0 {
			t.Errorf("once the clock is believed, the recordings are %v", kept)
		}
	})
}
