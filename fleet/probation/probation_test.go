package probation

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwait(t *testing.T) {
	well, gone := Reading{}, Reading{Problem: "was away", Silent: true}
	for name, c := range map[string]struct {
		// from has the reading from each of these seconds on.
		from map[int]Reading
		want string
	}{
		"well at once":    {map[int]Reading{0: well}, "<nil> after 15s"},
		"well in the end": {map[int]Reading{0: gone, 119: well}, "<nil> after 2m14s"},
		"never well":      {map[int]Reading{0: gone}, "was away within 120 s after 2m1s"},
		"cut off later":   {map[int]Reading{0: well, 5: gone}, "stopped answering after 2m31s"},
		"restarted":       {map[int]Reading{0: well, 10: {Restarted: true}, 11: well}, "<nil> after 25s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, now := time.Now(), well
			err := Await(t.Context(), Limit, Steady, func(context.Context) (Reading, error) {
				if r, changes := c.from[int(time.Since(began)/time.Second)]; changes {
					now = r
				}
				return now, nil
			})
			if got := fmt.Sprint(err, " after ", time.Since(began)); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}
