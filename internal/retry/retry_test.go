package retry

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestPauseEndsByTimeWakeOrContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began, wake := time.Now(), make(chan struct{})
		check := func(what string, got, want bool, at time.Duration) {
			t.Helper()
			if got != want || time.Since(began) != at {
				t.Errorf("%s: %v at %v, want %v at %v", what, got, time.Since(began), want, at)
			}
		}
		check("time", Pause(ctx, time.Second), true, time.Second)
		time.AfterFunc(time.Second, func() { close(wake) })
		check("wake", PauseOrWake(ctx, time.Hour, wake), true, 2*time.Second)
		check("context", Pause(ctx, time.Hour), false, time.Minute)
		for range 50 {
			check("all at once", PauseOrWake(ctx, 0, wake), false, time.Minute)
		}
	})
}

func TestBackoffDoublesUpToMaxAndResets(t *testing.T) {
	b := Backoff{First: 2, Max: 10}
	for range 2 {
		for _, want := range []time.Duration{2, 4, 8, 10, 10} {
			if got := b.Next(); got != want {
				t.Fatalf("pause %v, want %v", got, want)
			}
		}
		b.Reset()
	}
}

func TestWaitSpreadsByAQuarter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := Backoff{First: 4 * time.Second, Max: 4 * time.Second}
		least, most := time.Hour, time.Duration(0)
		for range 1000 {
			began := time.Now()
			b.Wait(t.Context())
			least, most = min(least, time.Since(began)), max(most, time.Since(began))
		}
		if least < 3*time.Second || most > 5*time.Second || most-least < time.Second {
			t.Errorf("pauses from %v to %v, want them spread from 3s to 5s", least, most)
		}
	})
	if d := Jitter(0); d != 0 {
		t.Errorf("no pause became %v", d)
	}
}

func TestWhile(t *testing.T) {
	busy, broken := errors.New("busy"), errors.New("broken")
	for _, c := range []struct {
		busyFor, ends time.Duration
		then, want    error
	}{
		{time.Second, time.Second, nil, nil},
		{time.Second, time.Second, broken, broken},
		{time.Hour, 3 * time.Second, nil, busy},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := While(3*time.Second, func() error {
				if time.Since(began) < c.busyFor {
					return busy
				}
				return c.then
			}, func(err error) bool { return errors.Is(err, busy) })
			if late := time.Since(began) - c.ends; !errors.Is(err, c.want) || late < 0 || late > 200*time.Millisecond {
				t.Errorf("%+v: %v after %v", c, err, time.Since(began))
			}
		})
	}
}
