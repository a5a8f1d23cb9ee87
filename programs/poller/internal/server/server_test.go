package server_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"warren/programs/poller/internal/server"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

func TestRefusedLoginsGetRarer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logins server.LoginBackoff
		var tried []int
		for minute := range 200 {
			if logins.CheckPause() == nil {
				tried = append(tried, minute)
				_ = logins.RecordFailure(server.ErrRefused)
			}
			time.Sleep(time.Minute)
		}
		if !slices.Equal(tried, []int{0, 5, 20, 65, 125, 185}) {
			t.Errorf("tried in the minutes %v", tried)
		}
	})
}

func TestEntriesCountForAQuarterOfAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := server.Log{ReadBefore: true}
		log.Add(kind.NewReading(), []server.Entry{{Severity: "warning"}})
		for _, want := range []float64{1, 0} {
			time.Sleep(14 * time.Minute)
			r := kind.NewReading()
			log.Add(r, nil)
			if kindtest.Values(r)["warren_messages warning"] != want {
				t.Errorf("%v, want %v", r.Series, want)
			}
		}
	})
}
