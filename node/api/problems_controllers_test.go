package api

import (
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
)

func TestControllersDownSayWhatStopsAndHowManyAreNeeded(t *testing.T) {
	t.Parallel()
	down, up := &warrenv1.ListedController{Voter: true}, &warrenv1.ListedController{Voter: true, Reachable: true}
	for want, all := range map[string][]*warrenv1.ListedController{
		"no alerts are raised or sent; nothing can be changed until it is back":                {down},
		"no alerts are raised or sent; nothing can be changed until one leads":                 {down, {}},
		"no alerts are raised or sent; nothing can be changed until 2 of the 3 voters are up":  {down, down, down, {}},
		"none leads; nothing can be changed until 2 of the 3 voters are up and elect a leader": {up, down, down},
	} {
		found := controllersDown(all, time.Now)
		if got := found[len(found)-1].Summary; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
