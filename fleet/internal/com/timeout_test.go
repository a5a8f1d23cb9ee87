package com

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestACallThatHangsIsTimedOutAndTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int32
		restarted := make(chan struct{})
		hangs := func() (string, error) {
			started.Add(1)
			<-restarted
			return "late", nil
		}
		answers := func() (string, error) { return "answer", nil }
		for i := range 2 * maxRunning {
			if got, err := WithTimeout("provider", hangs); got != "" || !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a call that hangs gives %q, %v", got, err)
			}
			if got, _ := WithTimeout("provider", answers); (got == "answer") != (i+1 < maxRunning) {
				t.Errorf("after %d calls that hang, the next gives %q", i+1, got)
			}
		}
		if got, err := WithTimeout("another", answers); got != "answer" || started.Load() != maxRunning {
			t.Errorf("another provider gives %q, %v; %d calls hang", got, err, started.Load())
		}
		close(restarted)
		synctest.Wait()
		if got, err := WithTimeout("provider", answers); got != "answer" {
			t.Errorf("once the provider is back: %q, %v", got, err)
		}
	})
}
