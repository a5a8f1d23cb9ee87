//go:build unix

package shell

import (
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// TestOutlive: what ignores signals is over within a second, and what ends by
// itself gets none.
func TestOutlive(t *testing.T) {
	for name, test := range map[string]struct {
		ends time.Duration // by itself
		want []syscall.Signal
	}{
		"at once":             {0, nil},
		"after it has saved":  {termDelay - termDelay/10, nil},
		"takes SIGTERM":       {termDelay + termDelay/10, []syscall.Signal{syscall.SIGTERM}},
		"ignores what it can": {time.Hour, []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var got []syscall.Signal
				escalateSignals(func(s syscall.Signal) bool {
					if s != 0 {
						got = append(got, s)
					}
					return time.Since(began) < test.ends
				})
				if !slices.Equal(got, test.want) {
					t.Errorf("it gets %v, want %v", got, test.want)
				}
				if took := time.Since(began); took >= time.Second || took > test.ends+killDelay/50 {
					t.Errorf("it is over after %s", took)
				}
			})
		})
	}
}
