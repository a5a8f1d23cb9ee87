package selftest

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/node/fault"
)

func TestOnlyAnAnswerPasses(t *testing.T) {
	t.Parallel()
	offline := fault.New(fault.Unavailable, "offline").Says(fault.DeviceOffline)
	_, unread := checkUnreadSections([]*fleetv1.UnreadSection{{Section: "disks", Cause: "failed"}})
	_, pending := checkUnreadSections([]*fleetv1.UnreadSection{{Section: "disks", Cause: "pending"}})
	_, unknown := checkUnreadSections([]*fleetv1.UnreadSection{{Section: "disks", Cause: "a later cause"}})
	denied := runError(&jobv1.Result{State: jobv1.State_STATE_DENIED, Reason: "no grant"})
	broken := runError(&jobv1.Result{State: jobv1.State_STATE_FAILED})
	for name, c := range map[string]struct {
		answers []error
		want    []Outcome
	}{
		"each kind":            {[]error{nil, skipError("no display"), fault.New(fault.Denied, "no grant"), errors.New("broken")}, []Outcome{Passed, NotTried, NotTried, Failed}},
		"offline at first":     {[]error{offline, nil}, []Outcome{NotTried, NotTried}},
		"offline in the midst": {[]error{nil, offline}, []Outcome{Passed, Failed}},
		"jobs":                 {[]error{denied, broken}, []Outcome{NotTried, Failed}},
		"a section is pending": {[]error{pending}, []Outcome{NotTried}},
		"an unknown cause":     {[]error{unknown}, []Outcome{NotTried}},
		"a section has failed": {[]error{unread}, []Outcome{Failed}},
	} {
		var r Report
		var got []Outcome
		for i, answer := range c.answers {
			r.runCheck(t.Context(), check{timeout: time.Hour, try: func(context.Context) (string, error) { return "", answer }}, func(string) {})
			got = append(got, r.Checks[i].Outcome)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestSilenceFailsAndAnInterruptionDoesNot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		silent := func(ctx context.Context) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		}
		for finishes, want := range map[bool]Outcome{false: NotTried, true: Failed} {
			ctx, interrupt := context.WithCancel(t.Context())
			var r Report
			r.runCheck(ctx, check{timeout: time.Minute, mustFinish: finishes, try: silent}, func(string) { interrupt() })
			if r.Count(want) != 1 {
				t.Errorf("where finishes is %t: %v, want %s", finishes, r.Checks, want)
			}
		}
	})
}

func TestReportHasNoAddresses(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"dial 192.0.2.1:41820: refused by 192.0.2.7.":     "dial ADDRESS: refused by ADDRESS.",
		"[2001:db8::1]:443 and fd7a::2: no route":         "[ADDRESS]:443 and ADDRESS: no route",
		"get https://jo:secret@repo.example/x\nfailed":    "get ADDRESS failed",
		"proxy.acme.example:3128 is silent":               "ADDRESS is silent",
		"since 14:02:11, 0x80240438 on 10.0.19045.3803 x": "since 14:02:11, 0x80240438 on 10.0.19045.3803 x",
	} {
		var r Report
		r.runCheck(t.Context(), check{timeout: time.Hour, try: func(context.Context) (string, error) { return "", errors.New(text) }}, func(string) {})
		if got := r.Checks[0].Detail; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
